import Multiformats
import NIOCore
import Pinset
import ShardPlanner
import Synchronization

/// Whether a block or a path can be read, from best to worst.
package enum Availability: Comparable, Sendable {
    case readable
    /// A holder that is offline may bring it back.
    case offline
    case lost
}

/// What a daemon has found out about a shard with too few intact files.
final class ShardFindings: Sendable {
    /// The findings hold until one of the shard's files or holders changes.
    struct Key: Hashable, Sendable {
        let shard: CID
        let online: Set<StoredFile>
        let corrupt: Set<StoredFile>
    }

    /// The corrupt files of which nothing can be read.
    let absent: Set<StoredFile>
    /// Whether each block that has been read is intact, by offset. Requests share it.
    let verdicts = Mutex<[Int: Bool]>([:])
    /// The result of a `RemnantScan`.
    let remnants = Mutex<[ScannedBlock]?>(nil)

    init(absent: Set<StoredFile>) { self.absent = absent }
}

/// Finds the blocks that the files of damaged shards still yield (RFC 0045).
///
/// It reads a block only if that needs a corrupt file, and then in the same way as a download.
/// Calls in the order of the shard read each file at most once.
struct ShardExamination: Sendable {
    private let shards: ShardReader
    private let windows = FileWindows()
    private let offline: Set<PeerID>

    /// - Parameter offline: Holders that are not read, even if the state lists them as up.
    init(_ shards: ShardReader, offline: Set<PeerID>) {
        var shards = shards
        shards.windows = windows
        shards.assumedOffline = offline
        self.shards = shards
        self.offline = offline
    }

    func availability(of block: LocatedBlock, in sources: ShardSources) async throws -> Availability
    {
        if sources.yields(block.range, without: offline, sources.corruptFiles) { return .readable }
        let findings = try await findings(of: sources)
        if sources.yields(block.range, without: offline, findings.absent) {
            if findings.verdicts.withLock({ $0[block.offset] }) == nil {
                _ = try await read([block], in: sources)
            }
            guard let isIntact = findings.verdicts.withLock({ $0[block.offset] }) else {
                return .offline
            }
            if isIntact { return .readable }
        }
        let mayReturn =
            !sources.peers.isDisjoint(with: offline)
            && sources.yields(block.range, without: [], findings.absent)
        return mayReturn ? .offline : .lost
    }

    /// - Returns: The verified bytes of each block of one shard, or `nil` for an unreadable one.
    func read(_ blocks: [LocatedBlock], in sources: ShardSources) async throws -> [ByteBuffer?] {
        let findings = try await findings(of: sources)
        let wanted = blocks.filter { block in
            findings.verdicts.withLock { $0[block.offset] } != false
                && sources.yields(block.range, without: offline, findings.absent)
        }
        let outageCount = windows.outageCount
        var contents: [Int: ByteBuffer] = [:]
        for case (let block, .success(let bytes)) in zip(
            wanted, try await shards.outcomes(of: wanted))
        {
            contents[block.offset] = bytes
        }
        let isCertain = windows.outageCount == outageCount
        findings.verdicts.withLock { verdicts in
            for block in wanted where isCertain || contents[block.offset] != nil {
                verdicts[block.offset] = contents[block.offset] != nil
            }
        }
        return blocks.map { contents[$0.offset] }
    }

    /// Whether a holder has stopped responding during this examination.
    var isInterrupted: Bool { windows.outageCount > 0 }

    /// The readable blocks of a shard for which no index is available.
    func remnants(of sources: ShardSources) async throws -> [ScannedBlock] {
        let findings = try await findings(of: sources)
        if let known = findings.remnants.withLock({ $0 }) { return known }
        let found = try await RemnantScan(sources.description, reader: shards).run(
            without: findings.absent)
        if !isInterrupted { findings.remnants.withLock { $0 = found } }
        return found
    }

    private func findings(of sources: ShardSources) async throws -> ShardFindings {
        let key = ShardFindings.Key(
            shard: sources.description.cid,
            online: Set(sources.files.filter { !offline.contains($0.peer) }),
            corrupt: sources.corruptFiles)
        if let known = shards.findings[key] {
            windows.skip(known.absent)
            return known
        }
        let absent = try await absentFiles(among: key.corrupt.intersection(key.online), of: sources)
        let findings = ShardFindings(absent: absent)
        // The verdicts come later, so the cost assumes one for each block.
        let cost = min(
            1024 + 32 * sources.description.blockCount, ShardReader.findingsByteCount / 2)
        shards.findings.insert(findings, for: key, cost: cost)
        windows.skip(absent)
        return findings
    }

    /// A deleted file is marked like a corrupt one, and would make every block worth a read.
    private func absentFiles(among corrupt: Set<StoredFile>, of sources: ShardSources) async throws
        -> Set<StoredFile>
    {
        let holders = try await shards.placement(of: [sources.description.cid]).holders
        var absent = corrupt
        for file in corrupt {
            let length = sources.byteCount(of: file) ?? 1
            for offset in [0, length / 2, length - 1] where absent.contains(file) {
                let probe = FileRange(file: file, range: offset..<offset + 1)
                if case .unreadable = try await shards.files.read([probe], from: holders)[0] {
                    continue
                }
                absent.remove(file)
            }
        }
        return absent
    }
}
