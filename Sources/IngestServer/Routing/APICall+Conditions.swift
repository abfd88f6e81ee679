import DatasetEditing
import EditService
import HTTPTypes
import Hummingbird
import IngestAPI
import Pinset

extension APICall {
    /// The tags of `If-Match`, with which a client names the version or draft that it has seen.
    func requiredTags() throws -> EntityTags? {
        try EntityTags(request.headers[.ifMatch], of: "If-Match")
    }

    /// - Parameter identity: The parameter `draft-id`.
    func draftCondition(identity: Int?) throws -> DraftCondition? {
        DraftCondition(identity: identity, tags: try requiredTags())
    }

    /// `If-Match` applies to the paths that an edit removes or moves, and `If-None-Match` to the
    /// path that it writes.
    func addEntryConditions(
        to destination: inout EditDestination, taking sources: [EditPath] = [],
        writing target: EditPath? = nil
    ) throws {
        let present = try EntryCondition(ifMatch: request.headers[.ifMatch])
        let absent = try EntryCondition(ifNoneMatch: request.headers[.ifNoneMatch])
        for path in sources { destination.conditions.require(present, at: path) }
        if let target { destination.conditions.require(absent, at: target) }
    }

    /// Refuses a removal whose reference no longer means the version that `If-Match` names.
    func checkHasSeen(_ target: Resolution) throws {
        guard let tags = try requiredTags(), !tags.isAny, !tags.lists("\"\(target.root)\"") else {
            return
        }
        let number = target.claim?.version?.number
        if let number, tags.lists("\"\(number)\"") { return }
        throw Problem(
            .versionConflict,
            "'\(target.name ?? argument)' now means \(number.map { "version \($0)" } ?? "no single version"), "
                + "not the one that the request was made for; nothing was removed, so check "
                + "`ingest-cli versions` and name a version")
    }
}
