import IngestAPI
import Pinset
import ShardPlanner

/// What must hold before an upload begins.
extension UploadMaker {
    /// How long the log has for saying that it takes commands.
    private static let logPatience = Duration.milliseconds(4_500)

    /// Without the log nothing can be agreed on; that is said before an upload begins.
    package func checkLog() async throws {
        guard client != nil, !(await peer.driver.catchUp(within: Self.logPatience)) else { return }
        throw UploadServiceError.logUnreachable
    }

    /// Uploads of all peers that may be open.
    private static let openLimit = 10_000

    /// - Throws: When too many uploads are open, or none are wanted.
    package func checkRoom() async throws {
        let (count, modes) = try await peer.driver.read { ($0.openUploadCount, $0.modes) }
        guard !modes.contains(.readOnly) else { throw UploadServiceError.readOnly }
        guard count < Self.openLimit else {
            throw UploadServiceError.tooManyOpen(count: count)
        }
    }

    /// - Throws: When an owner has its share of the open uploads.
    func checkOpenShare(of owner: String?) async throws {
        guard let owner = try await owners.shareHolder(owner) else { return }
        try await peer.driver.read { state in
            let count = state.openUploadCount
            let free = Self.openLimit - count
            // Saves counting the owner's uploads.
            if Share.allowsAnother(heldCount: count, freeCount: free) { return }
            let held = state.clientUploads { $0.owner == owner }.count
            guard Share.allowsAnother(heldCount: held, freeCount: free) else {
                throw UploadServiceError.openShareExceeded(count: held)
            }
        }
    }
}
