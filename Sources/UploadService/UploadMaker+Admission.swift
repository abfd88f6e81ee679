import ClusterCore
import IngestAPI
import ShardPlanner

/// What must hold before an upload begins.
extension UploadMaker {
    /// How long the log has for saying that it takes commands.
    private static let logPatience = Duration.milliseconds(4_500)

    /// Without the log nothing can be agreed on; that is said before an upload begins.
    func checkLog() async throws {
        guard client != nil, !(await peer.driver.catchUp(within: Self.logPatience)) else { return }
        throw Problem(
            .unavailable,
            "this peer cannot accept writes: the replicated log (etcd) is unreachable or has no "
                + "quorum; reads still work; retry later or use another peer",
            retryAfterSeconds: 5)
    }

    /// Uploads of all peers that may be open.
    private static let openLimit = 10_000

    /// - Throws: When too many uploads are open, or none are wanted.
    func checkRoom() async throws {
        try await peer.checkIsWritable()
        let count = try await peer.driver.read { $0.openUploadCount }
        guard count < Self.openLimit else {
            throw Problem(
                .tooManyUploads,
                "\(count) uploads are open, which is the limit; abort unused uploads or wait until they expire",
                retryAfterSeconds: 60)
        }
    }
}
