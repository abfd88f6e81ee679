import Multiformats
import ShardPlanner

/// A `KeptDecision` in one small allocation. Every shard has one, and it is rarely read.
///
/// This form exists only in memory; rows use named fields.
struct PackedDecision: Equatable, Sendable {
    private let bytes: [UInt8]

    init(_ decision: KeptDecision) {
        var items: [CBOR] = [
            decision.logIndex.wire, decision.logTime.wire, decision.upload.wire,
            decision.shardNumber.wire, decision.shardByteCount.wire, decision.policy.wire,
            decision.keeping.wire, decision.excluding.wire, decision.chosen.wire,
            decision.counts.wire, CBOR.bytes(decision.inputDigest), decision.rulesVersion.wire,
        ]
        if let cause = decision.cause { items.append(cause.wire) }
        // The copy has no spare capacity.
        bytes = CBOR.array(items).encoded.withUnsafeBytes { [UInt8]($0) }
    }

    var decision: KeptDecision {
        do {
            return try unpack()
        } catch {
            preconditionFailure("a packed decision cannot be decoded: \(error)")
        }
    }

    private func unpack() throws(WireError) -> KeptDecision {
        let value = try Wire.decode(bytes)
        var items = ArgumentReader(value.arrayValue ?? [], "a packed decision")
        var decision = try KeptDecision(
            logIndex: items.take(), logTime: items.take(), upload: items.take(),
            shardNumber: items.take(), shardByteCount: items.take(), policy: items.take(),
            keeping: items.take(), excluding: items.take(), chosen: items.take(),
            counts: items.take(), inputDigest: (items.take() as WireBytes).bytes,
            rulesVersion: items.take())
        if let cause = value.arrayValue?.dropFirst(12).first {
            decision.cause = try PlacementCause(wire: cause)
        }
        return decision
    }
}
