import Pinset
import ShardPlanner

extension PinsetState {
    /// The least that one block takes in an index (RFC 0018).
    private static let indexEntryByteCount = 64

    /// An upper bound on the blocks that a layer lists, which determine the cost of merging it.
    ///
    /// Its `blockCount` includes all blocks of a borrowed shard, of which it may list only one.
    package func listedBlockCount(ofLayer id: UploadID) -> Int {
        let storedCount = layer(id)?.blockCount ?? 0
        guard let index = index(ofLayout: id) else { return storedCount }
        let byteCount = shards(ofUpload: index.upload).reduce(0) {
            $0 + $1.description.payloadByteCount
        }
        return min(storedCount, byteCount / Self.indexEntryByteCount)
    }
}
