import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import ShardStorage

/// Checks a disk that is about to count in the place of one that another daemon has had.
extension LocalDisk {
    /// A disk that was moved has to serve soon, so only this much of it is read first.
    private static let sampleByteCount = 4 << 30
    private static let sampleFileCount = 256

    /// A disk that moves here has every file that was stored on it, and an older copy of it does
    /// not. During a recovery, the state may be the older one.
    ///
    /// - Parameter mayBeCopy: Every file is read, instead of a sample that the scrub completes.
    func checkHasFilesOfOriginal(mayBeCopy: Bool) async throws {
        guard !reconciler.recovery.isPending,
            let original = try await transfers.driver.read({ [label] in
                DiskTakeover.original(of: label, in: $0)
            })
        else { return }
        let present = Dictionary(grouping: storage.store.copies, by: \.shard)
        let listed = try await transfers.driver.read { [id] in
            $0.holdings(of: id).copies.filter(\.isGood).map(\.shard)
        }
        func refusal(_ reason: String) -> DiskOffline {
            DiskOffline(path, DiskTakeover.failure(asCopyOf: original, because: reason))
        }
        let count = listed.count { present[$0] == nil }
        guard count == 0 else { throw refusal("it lacks \(count) of that disk's shard files") }
        // The state refuses to take over a disk that is in use.
        guard original.status != .up else { return }
        let files = listed.shuffled().compactMap {
            present[$0]?.max { $0.generation < $1.generation }
        }
        do {
            try await verify(
                files.prefix(mayBeCopy ? .max : Self.sampleFileCount),
                byteLimit: mayBeCopy ? .max : Self.sampleByteCount)
        } catch let fault as ShardFileError {
            throw refusal("a file that was intact there is corrupt (\(fault))")
        }
    }

    private func verify(_ files: ArraySlice<ShardCopyID>, byteLimit: Int) async throws {
        var byteCount = 0
        for copy in files where byteCount < byteLimit {
            guard
                let shard = try await transfers.driver.read({ $0.shard(copy.shard)?.description }),
                let inspection = try await storage.workers.run({ [storage] in
                    try storage.store.inspect(copy, shard)
                })
            else { continue }
            while try await storage.workers.run({ try inspection.advance() }) > 0 {}
            byteCount += shard.fileByteCount
        }
    }
}
