import IngestAPI
import Pinset

/// What opened an upload, as its journal keeps it.
package struct UploadOpening: Codable, Sendable {
    /// Tells of the format only whether it is a CAR or a tar.
    var query: String
    var filename: String
    /// The boundary of the form, if there is one.
    var boundary: String?
    /// What durations in the query count from.
    var openedAt: WallTime
    /// Bytes of the whole upload, if the client has said that.
    package var length: Int?
    /// `Upload-Metadata` of tus, as it came.
    package var metadata: String?
    /// What its client has said of the lease, in seconds.
    var lease: Int64?
    /// Set when the upload opens at cluster version 2, whose journals allow building the index.
    var isIndexed: Bool?
    package var base: BaseSelection?
    /// The upload whose sealed shards this one takes over.
    package var predecessor: String?
    /// For a stream, the upload that it joins.
    package var leader: String?
    /// The client of a stream can send its blocks again, so only its sealed shards need be durable.
    package var isRepeatable: Bool?
    package var terms: UploadTerms?
    var inherited: InheritedSelection?
    /// The upload belongs to a job on this peer, so no client could continue it elsewhere.
    package var isLocalJob: Bool?
    /// The ID of the token whose rights the upload has. Releases up to 0.2.0 recorded only the owner.
    package var author: String?
    /// See `FetchJob.attributeSource`.
    package var attributeSource: Int?

    package init(
        query: String, filename: String, boundary: String? = nil, openedAt: WallTime,
        length: Int? = nil, metadata: String? = nil, lease: Int64? = nil
    ) {
        self.query = query
        self.filename = filename
        self.boundary = boundary
        self.openedAt = openedAt
        self.length = length
        self.metadata = metadata
        self.lease = lease
    }

    /// Whether the upload is a `BaseHold`.
    package var holdsBase: Bool { terms?.holdsBase == true }

    func parameters() throws -> AddParameters {
        var parameters = try AddParameters(parsing: QueryString.parse(query), now: openedAt)
        parameters.terms = terms ?? UploadTerms()
        // The requester of a fetch has named the root.
        if isLocalJob == true { parameters.replaces = true }
        return parameters
    }

    /// Whether another request may be this one again: a span of time has come to mean another end since, and only the
    /// peer that a client asks knows its token.
    func isSame(as other: UploadOpening) -> Bool {
        func query(_ opening: UploadOpening) -> [Substring] {
            // Releases up to 0.2.0 did not record an explicit default shard size.
            let defaultSize = "shard-size=\(PinParameters.defaultShardByteLimit)"
            let varying = ["expire-at=", "batch=", "meta-\(PinMetadata.ownerKey)="]
            return opening.query.split(separator: "&").filter { item in
                item != defaultSize && !varying.contains(where: item.hasPrefix)
            }
        }
        return query(self) == query(other) && filename == other.filename
            && boundary == other.boundary && predecessor == other.predecessor
            && leader == other.leader
            && (length == nil || other.length == nil || length == other.length)
    }
}
