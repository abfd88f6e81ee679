import PeerRuntime
import Pinset

/// Pins the roots of several sealed uploads with one command, so that all become visible or none.
///
/// One task uses it. After an error, the owner aborts or suspends each upload.
package final class JointCommit {
    private let state: any ReplicatedState
    private let recorder: RootRecorder
    private var members: [(driver: CommitDriver, prepared: CommitMachine.PreparedCommit)] = []

    package init(in environment: CommitEnvironment) {
        state = environment.driver
        recorder = environment.recorder
    }

    /// Checks an upload and, unless it is composed, writes its root record. It stays open.
    package func add(_ content: CommitMachine.Content, of writer: ShardedWriter) async throws {
        try await writer.driver.run(.prepareCommit(content))
        guard let prepared = writer.driver.machine.read(\.prepared) else {
            preconditionFailure("`prepareCommit` either throws or prepares the commit")
        }
        members.append((writer.driver, prepared))
    }

    /// Adds the first root, which alone can become a version, and pins all.
    package func commit(
        _ content: CommitMachine.Content, of writer: ShardedWriter, with permit: VersionPermit
    ) async throws {
        try await add(permit.completing(content), of: writer)
        try await state.settle(.commitUploads(members.map(\.prepared.root)))
        for member in members { await member.driver.cleanUp(member.prepared.cleanUp) }
        for member in members { try await recorder.record(member.prepared.root.commit.root) }
    }
}
