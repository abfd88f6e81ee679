import ClusterCore
import DatasetEditing
import Multiformats
import PeerRuntime
import Pinset
import ShardReading

/// The end of every write that can make a version. It refuses one that uncommitted S3 objects would
/// hide, and derives its attributes. The caller only proposes the command, with the permit.
package struct VersionPublisher: Sendable {
    private let drafts: DraftReader

    package init(_ drafts: DraftReader) { self.drafts = drafts }

    /// Publishes a root that replaces the whole content of a dataset, or becomes a plain pin.
    ///
    /// - Parameters:
    ///   - content: Opens the root.
    ///   - describe: Receives the newest version. Returns `nil` if all files count as new.
    ///   - propose: Is called again if another version has appeared meanwhile.
    package func add<Result>(
        _ root: CID, to destination: EditDestination, content: () async throws -> DatasetReader,
        describe: (Claim?) async throws -> NewVersion?,
        propose: (VersionPermit) async throws -> Result
    ) async throws -> Result {
        try await drafts.checkNoObjectHides(root, addedWith: destination.options, content: content)
        return try await drafts.attributes.adding(root, to: destination, describe: describe) {
            try await propose(VersionPermit(attributes: $0))
        }
    }

    /// Publishes the first of several roots of a CAR. Their joint command carries no attributes.
    package func addJointly(
        _ root: CID, with options: UploadOptions, content: () async throws -> DatasetReader,
        propose: (VersionPermit) async throws -> Void
    ) async throws {
        try await drafts.checkNoObjectHides(root, addedWith: options, content: content)
        try await propose(VersionPermit(attributes: nil))
    }

    /// Adds a root that is stored already.
    ///
    /// - Parameter original: Finds the version with this root whose attributes the new one takes.
    package func claim(
        _ root: CID, in destination: EditDestination, with intent: AddIntent,
        original: @escaping @Sendable (PinsetState) -> Claim?
    ) async throws -> Outcome {
        let driver = drafts.peer.driver
        return try await add(root, to: destination) {
            try await open(root)
        } describe: { previous in
            let content = try await open(root)
            var version = NewVersion(root: root, in: content, after: previous, to: destination)
            version.original = try await driver.read { original($0) }
            return version
        } propose: { permit in
            try await driver.perform(permit.claim(root, destination.options, intent))
        }
    }

    /// The command that changes claims. One that moves to a dataset becomes its newest version.
    package func update(of claims: [Claim], with change: PinChange, mayRemove: Bool) async throws
        -> CatalogCommand
    {
        for claim in claims {
            guard let name = change.name, name != claim.options.name else { continue }
            var options = claim.options
            (options.name, options.request) = (name, nil)
            try await drafts.checkNoObjectHides(claim.root, addedWith: options) {
                try await open(claim.root)
            }
        }
        return .updateClaims(claims.map(\.id), change, mayRemove: mayRemove)
    }

    /// Publishes the result of an edit.
    ///
    /// - Parameters:
    ///   - tree: Reads the base, the payload and the draft that is committed.
    ///   - describe: Returns `nil` if the edit changes neither the root nor an attribute.
    func publish(
        _ attempt: EditAttempt, reading tree: TreeReader, describe: () async throws -> NewVersion?,
        propose: (VersionPermit) async throws -> Void
    ) async throws {
        try await attempt.checkNotHidden(reading: tree)
        guard let version = try await describe() else {
            return try await propose(VersionPermit(attributes: nil))
        }
        try await drafts.attributes.adding(version) {
            try await propose(VersionPermit(attributes: $0))
        }
    }

    private func open(_ root: CID) async throws -> DatasetReader {
        try await drafts.blocks.open(root) { state in
            state.root(root).map { state.indexedLayers(of: $0.upload) } ?? []
        }
    }
}
