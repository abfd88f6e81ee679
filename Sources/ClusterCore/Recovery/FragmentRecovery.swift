import ErasureCoding
import Multiformats
import PosixIO
import ShardPlanner
import ShardStorage

/// Decodes erasure-coded shards for a standalone rebuild. Root records list only shards; each
/// fragment names its shard in its trailer.
package struct FragmentRecovery {
    /// The fragment files of wanted shards.
    package private(set) var fragments: Set<String> = []
    package private(set) var reassembledCount = 0
    /// Corrupt fragments, and shards that could not be decoded.
    package private(set) var warnings: [String] = []

    /// Adds the `wanted` shards that are missing from `directory` and have enough fragments there.
    ///
    /// - Parameter workspace: A folder on the same disk, which is replaced and then removed.
    /// - Throws: If the codec is not installed or the output cannot be written. Nothing is lost,
    ///   and the next attempt continues.
    package init(_ wanted: Set<CID>, in directory: inout ShardDirectory, workspace: String) throws {
        let others = directory.paths.filter { !wanted.contains($0.key.shard) }.map(\.value)
        let groups = Self.group(others + directory.duplicates).filter { wanted.contains($0.key) }
        fragments = Set(groups.values.flatMap { $0.values.joined() })
        let missing = Set(groups.keys).subtracting(directory.paths.keys.map(\.shard))
        if missing.isEmpty { return }
        try ErasureCodec.checkAvailable()
        try FileSystem.removeTree(workspace)
        try FileSystem.makeDirectory(workspace)
        let output = workspace + "/shard.car"
        for shard in missing.sorted() {
            // A shard has several schemes during a conversion.
            for (_, paths) in groups[shard, default: [:]].sorted(by: { $0.key < $1.key }) {
                guard try reassemble(shard, from: paths, to: output) else { continue }
                try directory.add(output, as: ShardCopyID(shard: shard, generation: 0))
                reassembledCount += 1
                break
            }
        }
        try directory.synchronize()
        try FileSystem.removeTree(workspace)
    }

    /// Fragment files by shard and scheme.
    private static func group(_ paths: [String]) -> [CID: [String: [String]]] {
        var groups: [CID: [String: [String]]] = [:]
        for path in paths.sorted() {
            // Any other file is reported as unused by the caller.
            guard let trailer = try? Reassembly(paths: [path], warn: { _ in }).trailer else {
                continue
            }
            let scheme = "\(trailer.layout.dataCount)+\(trailer.layout.parityCount)"
            groups[trailer.shard, default: [:]][scheme, default: []].append(path)
        }
        return groups
    }

    private mutating func reassemble(
        _ shard: CID, from paths: [String], to output: String
    ) throws -> Bool {
        var found: [String] = []
        defer { warnings += found }
        do {
            try Reassembly(paths: paths) { found.append($0) }.save(to: output)
            return true
        } catch let error as IOError {
            throw error
        } catch {
            found.append("cannot reassemble shard \(shard): \(error)")
            return false
        }
    }
}
