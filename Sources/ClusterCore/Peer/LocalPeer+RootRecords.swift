import Multiformats

extension LocalPeer {
    /// Saves the pin of a root durably outside the state, for `ingestd rebuild`.
    ///
    /// Call it after a change is applied and before the change is acknowledged. It does nothing
    /// before cluster version 2. After a failure, the reconciler retries in the background.
    package func recordRoot(_ root: CID) async throws {
        try await reconciler.recorder.record(root)
    }
}
