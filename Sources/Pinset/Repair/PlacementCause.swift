import Multiformats

/// Why a background job stored a file. Recorded from cluster version 3.
package struct PlacementCause: Equatable, Sendable {
    /// The raw values are stored, and appear in API responses.
    package enum Kind: String, Sendable {
        /// A file was lost, corrupt or never stored.
        case repair
        case drain
        case rebalance
        /// A user's allocations lacked the file.
        case allocations
        /// The shard's files shared a host or zone.
        case spread
        case conversion
        case compaction
    }

    package let kind: Kind
    /// The holder that the new file replaces.
    package let source: PeerID?

    package init(_ kind: Kind, from source: PeerID? = nil) {
        self.kind = kind
        self.source = source
    }
}

extension PlacementCause: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("kind", kind.rawValue)
        fields.put("from", optional: source)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "placement cause")
        guard let kind = Kind(rawValue: try fields.take("kind")) else {
            throw .badValue(what: "placement cause.kind")
        }
        self.init(kind, from: try fields.takeOptional("from"))
        try fields.finish()
    }
}

extension PinsetState {
    /// Why a replica or fragment is missing.
    package func causeOfRepair(of file: ShardRecord, lost: Set<PeerID>) -> PlacementCause {
        if let leaving = file.copies.first(where: { peers[$0.peer]?.isDraining == true }) {
            return PlacementCause(.drain, from: leaving.peer)
        }
        let failed = file.copies.first { !$0.isGood || lost.contains($0.peer) }
        return PlacementCause(.repair, from: failed?.peer)
    }
}
