import IngestAPI
import Multiformats

extension SourceUpload {
    /// Whether what a complete upload has stored is still at this command's destination.
    func isStored(_ root: String, by upload: String) async throws -> Bool {
        // A conditional put that is sent again would conflict with its own version.
        if let target = parameters.target, parameters.pin.version.expectedVersion == nil {
            let location = DatasetLocation(name: parameters.pin.name, path: target.path)
            let found = try await client.editTarget(location, draft: target.draft).entry?.cid
            return try found.map { try CID($0).asV1 } == CID(root).asV1
        }
        if let isPinned = try await client.upload(upload).isPinned { return isPinned }
        // Releases up to 0.6.0 tell only whether the root is pinned, and only with the read scope.
        do {
            _ = try await client.allocation(root, owner: nil)
            return true
        } catch ClientError.refused(let document) where [403, 404].contains(document.status) {
            return false
        }
    }
}
