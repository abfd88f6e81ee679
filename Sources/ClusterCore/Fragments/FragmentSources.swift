import Multiformats
import Pinset
import ShardPlanner

/// The fragment files from which a shard can be decoded.
package struct FragmentSources: Equatable, Sendable {
    package struct Source: Hashable, Sendable {
        package let number: Int
        package let fragment: CID
        package let holder: PeerID
        package let isGood: Bool
    }

    package let shard: ShardDescription
    package let code: FragmentCode
    /// Best first. A reader uses the first k with distinct numbers, and the rest after failures.
    /// Corrupt files come last: most of their rows are usually intact.
    package var candidates: [Source]

    package var scheme: ErasureScheme { code.scheme }
    var layout: FragmentLayout { code.layout(shardByteCount: shard.fileByteCount) }

    /// Intact fragments beyond the k that decoding needs; negative if there are too few.
    var spareCount: Int { Set(candidates.filter(\.isGood).map(\.number)).count - scheme.dataCount }

    /// Sets of k fragments that together include all k+m; `nil` unless all are intact and online.
    var coveringSets: [FragmentSources]? {
        let all = (0..<scheme.fragmentCount).compactMap { number in
            candidates.first { $0.number == number && $0.isGood }
        }
        guard all.count == scheme.fragmentCount else { return nil }
        return stride(from: 0, to: all.count, by: scheme.dataCount).map { start in
            let members = all.prefix(start + scheme.dataCount).suffix(scheme.dataCount)
            return FragmentSources(shard: shard, code: code, candidates: Array(members))
        }
    }
}

extension FragmentSources {
    init(
        _ coding: ShardCoding, of shard: ShardDescription, reader: PeerID,
        unreachable: Set<PeerID>, in state: PinsetState
    ) {
        var sources: [Source] = []
        for (number, cid) in coding.fragments.enumerated() {
            for copy in state.shard(cid)?.copies ?? [] where state.peer(copy.peer)?.status == .up {
                sources.append(
                    Source(number: number, fragment: cid, holder: copy.peer, isGood: copy.isGood))
            }
        }
        func rank(_ source: Source) -> Int {
            if !source.isGood { return 3 }
            if source.holder == reader { return 0 }
            return unreachable.contains(source.holder) ? 2 : 1
        }
        self.init(
            shard: shard, code: coding.code, candidates: sources.sorted { rank($0) < rank($1) })
    }
}
