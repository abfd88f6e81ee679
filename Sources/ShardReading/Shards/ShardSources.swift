import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// A replica or fragment file on one holder, which is a disk or the data directory of a peer.
struct StoredFile: Hashable, Sendable {
    let peer: PeerID
    let copy: ShardCopyID
}

struct FileRange: Equatable, Sendable {
    let file: StoredFile
    var range: Range<Int>
}

/// Chooses the files from which to read the bytes of one shard.
struct ShardSources: Sendable {
    /// What a read knows about peers and files beyond the replicated state.
    struct Conditions: Sendable {
        var unreachable: Set<PeerID> = []
        /// Used only if there is no alternative.
        var slow: Set<PeerID> = []
        /// Corrupt, or suspected to be.
        var excluded: Set<StoredFile> = []
    }

    private struct Candidate {
        let file: StoredFile
        let isGood: Bool
        let isLocal: Bool
        let byteCount: Int
        /// 0 for a replica.
        let fragment: Int
    }

    let description: ShardDescription
    private let replicas: [Candidate]
    private let codings: [(code: FragmentCode, fragments: [Candidate])]

    init(_ shard: ShardRecord, in state: PinsetState, localPeer: PeerID) {
        description = shard.description
        let isLocal = { state.owner(of: $0) == localPeer }
        replicas = Self.candidates(shard, fragment: 0, isLocal)
        codings = shard.codings.map { coding in
            let fragments = coding.fragments.enumerated().flatMap { number, cid in
                state.shard(cid).map { Self.candidates($0, fragment: number, isLocal) } ?? []
            }
            return (coding.code, fragments)
        }
    }

    var peers: Set<PeerID> { Set(all.map(\.file.peer)) }
    var files: [StoredFile] { all.map(\.file) }
    var corruptFiles: Set<StoredFile> { Set(all.filter { !$0.isGood }.map(\.file)) }
    private var all: [Candidate] { replicas + codings.flatMap(\.fragments) }

    func byteCount(of file: StoredFile) -> Int? { all.first { $0.file == file }?.byteCount }

    /// Whether a range can be read without some holders and files, if the other files are intact.
    func yields(_ range: Range<Int>, without holders: Set<PeerID>, _ files: Set<StoredFile>) -> Bool
    {
        route(under: Conditions(unreachable: holders, excluded: files))?.parts(of: range) != nil
    }

    /// The best files to read from, or `nil` if none is usable.
    func route(under conditions: Conditions) -> ShardRoute? {
        var best = ranked(replicas, conditions).first.map {
            (route: ShardRoute.replica($0.file), penalty: penalty($0, conditions))
        }
        for (code, fragments) in codings {
            let scheme = code.scheme
            var chosen: [Int: StoredFile] = [:]
            var worst = 0
            for candidate in ranked(fragments, conditions, dataCount: scheme.dataCount)
            where chosen.count < scheme.dataCount && chosen[candidate.fragment] == nil {
                chosen[candidate.fragment] = candidate.file
                worst = penalty(candidate, conditions)
            }
            // Too few to decode, but data fragments still yield their own cells.
            if chosen.count < scheme.dataCount { worst = .max }
            if let best, best.penalty <= worst { continue }
            let layout = code.layout(shardByteCount: description.fileByteCount)
            best = (.fragments(layout, chosen), worst)
        }
        return best?.route
    }

    /// Why there is no route.
    func failure(under conditions: Conditions) -> ReadFailure {
        ReadFailure(
            unreachable: peers.intersection(conditions.unreachable),
            corrupt: Set(conditions.excluded.intersection(all.map(\.file)).map(\.peer)),
            scheme: codings.first?.code.scheme)
    }

    /// Healthy files first, then those that need no decoding, then local ones.
    private func ranked(
        _ candidates: [Candidate], _ conditions: Conditions, dataCount: Int = 1
    ) -> [Candidate] {
        func rank(_ candidate: Candidate) -> (Int, Int, Int) {
            (
                penalty(candidate, conditions), candidate.fragment < dataCount ? 0 : 1,
                candidate.isLocal ? 0 : 1
            )
        }
        return candidates.filter {
            !conditions.unreachable.contains($0.file.peer) && !conditions.excluded.contains($0.file)
        }.sorted { rank($0) < rank($1) }
    }

    /// A corrupt file is the last resort: most of its blocks are usually intact.
    private func penalty(_ candidate: Candidate, _ conditions: Conditions) -> Int {
        !candidate.isGood ? 2 : conditions.slow.contains(candidate.file.peer) ? 1 : 0
    }

    /// Rotated by the CID, which spreads the reads of a dataset over its replicas.
    private static func candidates(
        _ record: ShardRecord, fragment: Int, _ isLocal: (PeerID) -> Bool
    ) -> [Candidate] {
        let cid = record.description.cid
        let shift = cid.withDigest { Int($0.last ?? 0) }
        return record.copies.indices.map { position in
            let copy = record.copies[(position + shift) % record.copies.count]
            let id = ShardCopyID(shard: cid, generation: copy.generation)
            return Candidate(
                file: StoredFile(peer: copy.peer, copy: id), isGood: copy.isGood,
                isLocal: isLocal(copy.peer), byteCount: copy.fileByteCount, fragment: fragment
            )
        }
    }
}
