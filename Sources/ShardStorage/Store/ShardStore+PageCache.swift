import PosixIO

extension ShardStore {
    /// Reads unverified bytes if that needs no disk access, so it may be called on any thread.
    ///
    /// - Returns: `false` unless the file is open and the whole range is in the page cache.
    ///   Always `false` on a disk: a miss starts a readahead, which can block if the disk hangs.
    package func readCached(
        _ copy: ShardCopyID, at offset: Int, into space: UnsafeMutableRawBufferPointer
    ) -> Bool {
        guard !isDisk else { return false }
        let shard = state.withLock { state in state.copies[copy].flatMap { state.open[$0] } }
        return shard?.file.readCached(into: space, at: offset) ?? false
    }
}
