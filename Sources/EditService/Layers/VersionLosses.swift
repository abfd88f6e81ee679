import Multiformats
import ShardReading

/// Finds the files of a version or a draft that have lost data, and must be sent again.
package struct VersionLosses {
    /// The shards that have no intact file, even on a peer that is down.
    let shards: Set<CID>
    let content: DatasetReader

    package init(shards: Set<CID>, content: DatasetReader) {
        self.shards = shards
        self.content = content
    }

    /// Reads no file data.
    package func affect(_ file: CID) async throws -> Bool {
        guard !shards.isEmpty else { return false }
        var isLost = false
        do {
            try await content.walk(file) { block, _ in
                if shards.contains(block.location.shard) { isLost = true }
            }
        } catch  where error.isDamage {
            return true
        }
        return isLost
    }
}
