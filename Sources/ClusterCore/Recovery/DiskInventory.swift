import ErasureCoding
import Multiformats
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage

/// The shard files on the disks of a standalone daemon, for a rebuild that leaves them in place.
///
/// It reads the trailer of each fragment. A shard is decoded only if a fragment is missing, because
/// nothing else records that fragment's CID, which its repair needs.
package struct DiskInventory {
    package let disks: [DiskJoin]
    /// The files of each holder, including the data directory.
    package private(set) var copies: [PeerID: [ShardCopyID]] = [:]
    /// The wanted shards that can be read.
    package private(set) var shards: [CID: FoundShard] = [:]
    package private(set) var warnings: [String] = []
    private var files: [CID: [(receipt: Receipt, path: String)]] = [:]

    /// - Parameters:
    ///   - own: Describes the holder of `dataDirectory`.
    ///   - report: Receives the progress of long steps.
    package init(
        _ wanted: [CID: ShardDescription], dataDirectory: String, own: PeerJoin, disks: [DiskJoin],
        report: (String) -> Void
    ) async throws {
        self.disks = disks
        // The catalogues of the disks refer to files by serial numbers, which may change.
        try FileSystem.removeTree(dataDirectory + "/disks")
        let workers = try WorkerPool(name: "inventory", threadCount: min(64, disks.count + 1))
        defer { workers.shutDown() }
        let holders =
            [(own.peer, own.storageID, dataDirectory)]
            + disks.map { ($0.disk, $0.storageID, $0.attachment.path) }
        let scans = holders.map { _, _, path in
            workers.start { try Self.scan(path, besides: wanted) }
        }
        var fragments: [CID: [ErasureScheme: [Int: CID]]] = [:]
        for ((holder, storageID, _), scan) in zip(holders, scans) {
            for (copy, path, trailer) in try await scan.value() {
                copies[holder, default: []].append(copy)
                guard let shard = wanted[trailer?.shard ?? copy.shard] else { continue }
                let receipt = Receipt(
                    peer: holder, storageID: storageID, generation: copy.generation,
                    fileByteCount: trailer?.layout.fileByteCount ?? shard.fileByteCount)
                files[copy.shard, default: []].append((receipt, path))
                guard let trailer else {
                    shards[shard.cid, default: FoundShard()].replicas.append(receipt)
                    continue
                }
                let scheme = try ErasureScheme(
                    dataCount: trailer.layout.dataCount, parityCount: trailer.layout.parityCount)
                fragments[shard.cid, default: [:]][scheme, default: [:]][trailer.number] =
                    copy.shard
            }
        }
        let incomplete = fragments.values.joined().count { $0.value.count < $0.key.fragmentCount }
        if incomplete > 0 { report("decoding \(incomplete) shards that lack a fragment") }
        let workspace = dataDirectory + "/reassembly"
        for (cid, schemes) in fragments.sorted(by: { $0.key < $1.key }) {
            for (scheme, found) in schemes.sorted(by: { "\($0.key)" < "\($1.key)" }) {
                guard let shard = wanted[cid],
                    let all = try await describe(found, of: shard, scheme, in: workspace, workers)
                else { continue }
                shards[cid, default: FoundShard()].codings.append(coding(scheme, of: all))
            }
        }
        try FileSystem.removeTree(workspace)
    }

    /// The newest file of each CID on one holder, with its trailer if it is a fragment.
    private static func scan(_ path: String, besides shards: [CID: ShardDescription]) throws
        -> [(ShardCopyID, String, FragmentTrailer?)]
    {
        var directory = try ShardDirectory(renumbering: path)
        // The daemon sets aside again what the new state does not list.
        try directory.addAll(in: path + "/unknown/shards")
        return directory.files.values.compactMap {
            $0.max { $0.copy.generation < $1.copy.generation }
        }
        .map { file in
            // Without a valid trailer, it is no fragment or a corrupt one, which is repaired.
            let trailer =
                shards[file.copy.shard] == nil
                ? try? Reassembly(paths: [file.path], warn: { _ in }).trailer : nil
            return (file.copy, file.path, trailer)
        }
    }

    /// All fragments of a shard; `nil` if too few are intact.
    private mutating func describe(
        _ found: [Int: CID], of shard: ShardDescription, _ scheme: ErasureScheme,
        in workspace: String, _ workers: WorkerPool
    ) async throws -> [ShardDescription]? {
        if found.count == scheme.fragmentCount {
            return found.sorted { $0.key < $1.key }.map {
                ShardDescription(fragment: $0.value, of: shard, scheme)
            }
        }
        try ErasureCodec.checkAvailable()
        try FileSystem.removeTree(workspace)
        try FileSystem.makeDirectory(workspace)
        let output = workspace + "/shard.car"
        var damage: [String] = []
        defer { warnings += damage }
        do {
            let paths = found.values.flatMap { files[$0] ?? [] }.map(\.path)
            try Reassembly(paths: paths) { damage.append($0) }.save(to: output)
        } catch let error where !(error is IOError) {
            damage.append("cannot decode shard \(shard.cid): \(error)")
            return nil
        }
        let file = try ShardFile(
            path: output, copy: ShardCopyID(shard: shard.cid, generation: 0), serial: 0)
        return try await SpooledFragment.describeAll(
            of: file, shard: shard, scheme: scheme, workers: workers)
    }

    /// The state allows a holder one fragment of a coding. Those with a single file choose first.
    private func coding(_ scheme: ErasureScheme, of fragments: [ShardDescription])
        -> FoundShard.Coding
    {
        var receipts = fragments.map { (files[$0.cid] ?? []).map(\.receipt) }
        var used: Set<PeerID> = []
        for number in receipts.indices.sorted(by: { receipts[$0].count < receipts[$1].count }) {
            receipts[number].removeAll { !used.insert($0.peer).inserted }
        }
        return FoundShard.Coding(scheme: scheme, fragments: fragments, receipts: receipts)
    }
}
