import ErasureCoding
import Multiformats
import PosixIO
import ShardPlanner
import ShardStorage

/// Decodes erasure-coded shards for a standalone rebuild. Root records list only shards; each
/// fragment names its shard in its trailer.
struct FragmentRecovery {
    /// Corrupt fragments, and shards that could not be decoded.
    private(set) var warnings: [String] = []
    private let groups: [CID: [String: [String]]]
    private let workspace: String

    /// Finds the fragments of the `wanted` shards.
    ///
    /// - Parameter workspace: A folder on the same disk, which is replaced and then removed.
    init(_ wanted: Set<CID>, in directory: ShardDirectory, workspace: String) {
        let others = directory.files.filter { !wanted.contains($0.key) }.values.joined()
        groups = Self.group(others.map(\.path)).filter { wanted.contains($0.key) }
        self.workspace = workspace
    }

    var paths: Set<String> { Set(groups.values.flatMap { $0.values.joined() }) }

    func hasFragments(of shard: CID) -> Bool { groups[shard] != nil }

    /// Adds a verified file of the shard to `directory`; `nil` if too few fragments are intact.
    ///
    /// - Throws: If the codec is not installed or the output cannot be written. Nothing is lost,
    ///   and the next attempt continues.
    mutating func recover(
        _ shard: CID, into directory: inout ShardDirectory
    ) throws -> ShardDirectory.File? {
        guard let schemes = groups[shard] else { return nil }
        try FileSystem.removeTree(workspace)
        try FileSystem.makeDirectory(workspace)
        let output = workspace + "/shard.car"
        var file: ShardDirectory.File?
        // A shard has several schemes during a conversion.
        for (_, paths) in schemes.sorted(by: { $0.key < $1.key }) where file == nil {
            guard try reassemble(shard, from: paths, to: output) else { continue }
            file = try directory.add(output, as: ShardCopyID(shard: shard, generation: 0))
            try directory.synchronize()
        }
        try FileSystem.removeTree(workspace)
        return file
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
