import DatasetEditing
import Multiformats
import PeerRuntime
import Pinset
import ShardReading

/// Refuses a version that the draft of S3 would hide (RFC 0058).
///
/// An object that arrives after the check is concurrent with the version, and counts as the later write.
extension DraftReader {
    /// For a root that replaces the whole content of a dataset.
    ///
    /// - Parameter content: Opens the root.
    func checkNoObjectHides(
        _ root: CID, addedWith options: UploadOptions, content: () async throws -> DatasetReader
    ) async throws {
        guard try await peer.driver.read({ $0.addsNewestVersion(with: options) }) else {
            return
        }
        try await checkNoObjectHidesWrite(with: options) { view in
            try await view.paths(hiding: PathWalker(root: root, reader: tree(content())))
        }
    }

    /// - Parameter find: Returns the paths at which the draft hides the write. It may be called again.
    func checkNoObjectHidesWrite(
        with options: UploadOptions, find: (DraftView) async throws -> ConflictingPaths
    ) async throws {
        let address = DraftAddress(options, draft: DraftID.objects)
        let exists = try await peer.driver.read(.committed) { state in
            try state.draftPosition(of: address.name, in: address.dataset(in: state)?.id).sequence
                > 0
        }
        guard exists else { return }
        let paths = try await read(address, linearizable: false) { snapshot in
            var runs: [CID] = []
            // No commit can apply a write whose paths are lost.
            for write in snapshot.draft?.writes ?? [] where try await !isLost(write) {
                runs.append(write.run)
            }
            let reader = snapshot.view.toleratingLoss.reader
            return try await find(DraftView(root: snapshot.root, runs: runs, reader: reader))
        }
        guard paths.isEmpty else {
            throw WriteConflict.pendingObjects(paths, dataset: options.name)
        }
    }
}

extension PinsetState {
    /// A mirror also adds earlier versions, and repeats those that it has added before.
    fileprivate func addsNewestVersion(with options: UploadOptions) -> Bool {
        guard !options.name.isEmpty, let dataset = dataset(writtenWith: options) else {
            return false
        }
        guard let number = options.request?.number else { return true }
        return number > version(.latest, of: dataset.id)?.version?.number ?? 0
    }
}
