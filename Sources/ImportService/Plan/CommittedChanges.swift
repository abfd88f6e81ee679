import DatasetEditing
import PathAttributes

/// What an import commits: the changes of its plan, with their files from the draft.
///
/// Whatever else the draft has, from earlier jobs or as parts, is left out.
struct CommittedChanges: ChangeSource {
    let job: String
    var plan: PlanReader
    var draft: ChangeCursor
    /// The plan does not list an archive's members, so all rows of the job are taken.
    var isArchive = false
    /// Runs before the first change, when the commit has chosen its base.
    var condition: (@Sendable () async throws -> Void)?

    mutating func next() async throws -> PathChange? {
        try await condition.take()?()
        while isArchive {
            guard var row = try await draft.peek() else { return nil }
            draft.advance()
            // It has only replaced the row of an earlier job.
            row.replaces = false
            if row.attributes.removeValue(forKey: AttributeKey.importJob.rawValue) == job {
                return row
            }
        }
        while let item = try await plan.next() {
            if let change = try await change(for: item) { return change }
        }
        return nil
    }

    private mutating func change(for item: PlanItem) async throws -> PathChange? {
        switch item.action {
        case .part, .join: return nil
        case .remove: return PathChange(item.path, .remove)
        case .removeIfEmpty: return PathChange(item.path, .removeIfEmpty)
        case .directory, .replaceWithDirectory:
            let metadata = item.object.metadata
            var change = PathChange(item.path, .directory(metadata.isEmpty ? nil : metadata))
            change.replaces = item.action == .replaceWithDirectory
            return change
        case .fetch, .take:
            guard var row = try await draft.change(at: item.path),
                row.attributes.removeValue(forKey: AttributeKey.importJob.rawValue) == job
                    || item.stamp != nil && row.attributes[attribute: .importStamp] == item.stamp
            else {
                throw ImportFailure(
                    .conflict, "the draft of the import has lost \(item.path); import again")
            }
            row.replaces = false
            return row.attributes[attribute: .importFailure] == nil ? row : nil
        }
    }
}
