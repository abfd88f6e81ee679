import Multiformats
import ShardPlanner

/// The decision of a shard record. It is rarely read, so a lookup leaves it packed.
enum StoredDecision: Equatable, Sendable {
    indirect case plain(KeptDecision)
    /// At an offset of a `PackedShard`.
    case packed([UInt8], offset: Int, holders: [PeerID])

    var decision: KeptDecision {
        switch self {
        case .plain(let decision): return decision
        case .packed(let bytes, let offset, let holders):
            return PackedReader.readValid(bytes, from: offset) { (reader) throws(WireError) in
                try KeptDecision(from: &reader, holders: holders)
            }
        }
    }

    static func == (left: StoredDecision, right: StoredDecision) -> Bool {
        // Arrays that share their storage are compared in constant time.
        if case .packed(let bytes, let offset, let holders) = left,
            case .packed(let otherBytes, let otherOffset, let otherHolders) = right,
            offset == otherOffset, bytes == otherBytes, holders == otherHolders
        {
            return true
        }
        return left.decision == right.decision
    }
}

extension KeptDecision {
    func pack(_ holders: inout HolderNumbers) -> [UInt8] {
        var writer = PackedWriter()
        writer.put(Int(truncatingIfNeeded: logIndex.rawValue))
        writer.put(Int(truncatingIfNeeded: logTime.millisecondsSinceEpoch))
        writer.put(word: upload.high)
        writer.put(word: upload.low)
        writer.put(shardNumber)
        writer.put(shardByteCount)
        writer.put(policy.redundancy)
        for list in [policy.userAllocations, keeping, excluding, chosen] {
            writer.put(list, &holders)
        }
        for count in [
            counts.noRoom, counts.draining, counts.down, counts.notAllowed, counts.excluded,
            counts.notNeeded,
        ] {
            writer.put(count)
        }
        writer.put(counted: inputDigest)
        writer.put(rulesVersion)
        writer.put(counted: (cause?.kind.rawValue ?? "").utf8)
        if let cause { writer.put(cause.source.map { [$0] } ?? [], &holders) }
        return writer.bytes
    }

    init(from reader: inout PackedReader, holders: [PeerID]) throws(WireError) {
        logIndex = LogIndex(rawValue: UInt64(truncatingIfNeeded: try reader.number()))
        logTime = LogTime(millisecondsSinceEpoch: UInt64(truncatingIfNeeded: try reader.number()))
        upload = UploadID(high: try reader.word(), low: try reader.word())
        shardNumber = try reader.count()
        shardByteCount = try reader.count()
        let (redundancy, allowed) = (try reader.redundancy(), try reader.holders(holders))
        do {
            policy = try AllocationPolicy(redundancy, userAllocations: allowed)
        } catch {
            throw PackedReader.malformed
        }
        keeping = try reader.holders(holders)
        excluding = try reader.holders(holders)
        chosen = try reader.holders(holders)
        counts = VerdictCounts()
        counts.noRoom = try reader.number()
        counts.draining = try reader.number()
        counts.down = try reader.number()
        counts.notAllowed = try reader.number()
        counts.excluded = try reader.number()
        counts.notNeeded = try reader.number()
        inputDigest = Array(try reader.counted())
        rulesVersion = try reader.count()
        let name = try reader.counted()
        if name.isEmpty { return }
        guard let kind = PlacementCause.Kind(rawValue: String(decoding: name, as: UTF8.self)) else {
            throw PackedReader.malformed
        }
        cause = PlacementCause(kind, from: try reader.holders(holders).first)
    }
}
