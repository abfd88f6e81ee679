/// Why an upload exists. Only a requested one is listed, counted and remembered for long.
package enum UploadRole: Sendable {
    /// A client or a job has opened it, and knows its ID.
    case requested
    /// It writes to a draft: a batch of requests, the unit of an import, or a version's attributes.
    case draftWrite
    /// It has a reservation, and waits for the next small write to adopt it.
    case spare
    /// It stores nothing, and keeps the shards of a layout or a draft write while they are read.
    case readHold
}

extension UploadOptions {
    package var role: UploadRole {
        guard let request, request.isUnlisted else { return .requested }
        if request.draft == nil, !reusesShards { return .spare }
        return name.isEmpty ? .readHold : .draftWrite
    }
}
