import PeerRuntime
import Pinset

extension ShardedWriter {
    /// Releases what a sealed upload holds on this peer, after the edit that took it has succeeded.
    package func completeAbsorbed(in peer: CommitEnvironment) async {
        // A read fails only while the peer stops, and its next start ends the upload.
        let isOpen = try? await peer.driver.read { [id = plan.upload] in $0.upload(id)?.isOpen }
        guard isOpen == false else { return await abort(reason: "the edit needed no data") }
        await driver.cleanUp(CommitMachine.completion)
    }
}
