import AsyncSupport
import ClusterCore
import EditService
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
    package func checkRoom(isInProgress: Bool = false) async throws {
        let (count, modes) = try await peer.driver.read(.applied) { ($0.openUploadCount, $0.modes) }
        guard isInProgress || !modes.contains(.readOnly) else { throw UploadServiceError.readOnly }
        guard count < Self.openLimit else {
            throw UploadServiceError.tooManyOpen(count: count)
        }
    }

    /// For content that several uploads will store. A single upload checks its size when it opens.
    package func checkQuota(for byteCount: Int, in destination: EditDestination) async throws {
        guard let quota = destination.quotaByteCount, let owner = destination.owner else { return }
        let used = try await peer.driver.read(.applied) { $0.charge(ofOwner: owner) }
        try QuotaAllowance(quotaByteCount: quota, used: used)
            .admit(byteCount: byteCount, destination.options)
    }

    /// - Throws: Unless the token's restriction admits writes to the name.
    package static func checkRestriction(of token: TokenRecord?, name: String) throws {
        guard let token, !token.admits(name: name) else { return }
        throw token.onlyReads(name: name)
            ? UploadServiceError.nameIsReadOnly(name)
            : UploadServiceError.nameNotAdmitted(name, patterns: token.datasets.map(\.text))
    }

    /// Whether a token may continue or abort an upload.
    ///
    /// An upload reads stored blocks with the rights of its author. A restricted token therefore
    /// controls only the uploads of tokens that have the same restriction.
    package func mayControl(_ id: UploadID, with token: TokenRecord) async throws -> Bool {
        let options = try await record(of: id)?.options
        guard token.mayControl(ownedBy: options?.owner) else { return false }
        guard token.isRestricted else { return true }
        guard let options, token.admits(name: options.name), let author = options.request?.author
        else { return false }
        if author == token.id { return true }
        return try await owners.token(for: options)?.hasRestriction(of: token) == true
    }

    /// - Throws: When an owner has its share of the open uploads.
    func checkOpenShare(of owner: String?, author: String?) async throws {
        guard let owner = try await owners.shareHolder(owner, author: author) else { return }
        try await peer.driver.read(.applied) { state in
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
