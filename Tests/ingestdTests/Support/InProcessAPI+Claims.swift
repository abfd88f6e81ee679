import ClusterCore
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset

@testable import ingestd

extension InProcessAPI {
    /// The live claims on a root, newest first.
    func liveClaims(on root: String) async throws -> [Claim] {
        let cid = try CID(root)
        return try await daemon.peer.driver.read { $0.claims(on: cid).filter(\.isLive) }
    }

    /// `NAME@NUMBER` for each live version on a root, and `pin` for each plain pin.
    func references(to root: String) async throws -> [String] {
        try await liveClaims(on: root).map { $0.version == nil ? "pin" : $0.reference }
    }
}
