import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// Chooses the one file of each shard that a standalone rebuild keeps.
///
/// A file is preferred to other replicas or to fragments only after it has been verified. A file
/// without an alternative is not read.
package struct ShardSelection {
    package private(set) var reassembledCount = 0
    private var damage: [String] = []
    private var coded: FragmentRecovery

    /// - Parameter workspace: A folder on the same disk, which is replaced and then removed.
    package init(
        _ wanted: [CID: ShardDescription], in directory: inout ShardDirectory, workspace: String
    ) throws {
        coded = FragmentRecovery(Set(wanted.keys), in: directory, workspace: workspace)
        for (_, shard) in wanted.sorted(by: { $0.key < $1.key }) {
            if let file = try choose(shard, in: &directory) { directory.keepOnly(file) }
        }
    }

    /// The fragment files of the wanted shards.
    package var fragments: Set<String> { coded.paths }

    /// Corrupt files, and shards that could not be decoded.
    package var warnings: [String] { damage + coded.warnings }

    private mutating func choose(
        _ shard: ShardDescription, in directory: inout ShardDirectory
    ) throws -> ShardDirectory.File? {
        let replicas = (directory.files[shard.cid] ?? []).sorted {
            ($1.copy.generation, $0.path) < ($0.copy.generation, $1.path)
        }
        guard replicas.count > 1 || coded.hasFragments(of: shard.cid) else { return replicas.first }
        for replica in replicas {
            guard let found = try replica.findDamage(shard) else { return replica }
            damage.append(found)
        }
        if let decoded = try coded.recover(shard.cid, into: &directory) {
            reassembledCount += 1
            return decoded
        }
        // Most blocks of a corrupt file are usually still readable.
        if !replicas.isEmpty { damage.append("shard \(shard.cid) has no intact replica") }
        return replicas.first
    }
}
