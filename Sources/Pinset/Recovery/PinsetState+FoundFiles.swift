import Multiformats
import ShardPlanner

/// A shard file on a disk, as its name and, for a fragment, its trailer describe it.
package struct FoundFile: Equatable, Sendable {
    package let cid: CID
    package let generation: Int
    package let position: FragmentPosition?

    package init(_ cid: CID, generation: Int, position: FragmentPosition?) {
        self.cid = cid
        self.generation = generation
        self.position = position
    }
}

extension FragmentPosition {
    package init(of shard: CID, _ code: FragmentCode, number: Int) {
        self.init(shard: shard, code: code, number: number)
    }

    /// Stands for the CID of a fragment that a recovery has not found, because only decoding the
    /// shard would tell it. Repair or a late disk names the fragment (RFC 0034).
    package var placeholder: CID {
        do {
            return try (Array("unnamed fragment".utf8) + wire.encoded).withUnsafeBytes {
                try BlockHasher(.sha2_256).cid(version: .v1, codec: .dagCBOR, $0)
            }
        } catch {
            preconditionFailure("sha2-256 is always there: \(error)")
        }
    }
}

extension ShardCoding {
    /// The fragments that have a placeholder here and a name in another coding of the same shard.
    func names(in other: ShardCoding, of shard: CID) -> [(number: Int, cid: CID)] {
        other.fragments.enumerated().filter { number, cid in
            cid != fragments[number]
                && fragments[number]
                    == FragmentPosition(of: shard, code, number: number).placeholder
        }.map { ($0, $1) }
    }

    /// Whether another coding of the same shard differs only by naming placeholders.
    func isCompleted(by other: ShardCoding, of shard: CID) -> Bool {
        zip(fragments, other.fragments).count { $0 != $1 } == names(in: other, of: shard).count
    }
}

/// Takes in the files that a recovery has not seen.
extension PinsetState {
    /// Whether `adopt` would list a file that is on a holder.
    package func wants(_ file: FoundFile, on holder: PeerID) -> Bool {
        guard file.generation >= generation(ofShard: file.cid, on: holder),
            let shard = shards[file.position?.shard ?? file.cid], isNeeded(shard.description.cid)
        else { return false }
        guard let position = file.position ?? shard.fragmentOf else {
            return shard.copy(on: holder) == nil && lacksCopy(of: file.cid, on: holder)
        }
        guard let parent = shards[position.shard], parent.fragmentOf == nil else { return false }
        guard let coding = parent.coding(position.code) else {
            return shards[file.cid] == nil && files(of: parent).allSatisfy(\.copies.isEmpty)
        }
        let listed = coding.fragments[position.number]
        return (listed == file.cid || listed == position.placeholder && shards[file.cid] == nil)
            && shards[listed]?.copies.isEmpty == true
            && fragments(of: coding).allSatisfy { $0.copy(on: holder) == nil }
    }

    /// Lists files without a transfer. They count as intact until they are read.
    mutating func adopt(_ files: [FoundFile], on holder: PeerID) throws(Refusal) {
        guard let record = peers[holder], record.storesShards else { throw .unknownPeer(holder) }
        for file in files where wants(file, on: holder) {
            if let position = file.position { nameFragment(position, file.cid) }
            guard let shard = shards[file.cid] else { continue }
            let receipt = Receipt(
                peer: holder, storageID: record.storageID, generation: file.generation,
                fileByteCount: shard.description.fileByteCount)
            dropTable.raiseGeneration(to: file.generation)
            _ = accept([receipt], of: file.cid, keeping: [receipt], decision: shard.decision)
        }
    }

    /// Replaces a placeholder. A shard without such a coding gets one.
    mutating func nameFragment(_ position: FragmentPosition, _ cid: CID) {
        guard let shard = shards[position.shard], shard.fragmentOf == nil, shards[cid] == nil else {
            return
        }
        let (code, former) = (position.code, shard.coding(position.code))
        guard former.map({ $0.fragments[position.number] == position.placeholder }) ?? true else {
            return
        }
        var names =
            former?.fragments
            ?? (0..<code.scheme.fragmentCount).map {
                FragmentPosition(of: position.shard, code, number: $0).placeholder
            }
        names[position.number] = cid
        if let unnamed = shards[position.placeholder] { deleteShard(unnamed) }
        setCodings(shard.codings.filter { $0 != former }, of: position.shard)
        let fragments = names.map { ShardDescription(fragment: $0, of: shard.description, code) }
        addCoding(code, fragments: fragments, to: position.shard, decision: shard.decision)
    }
}

extension FragmentPosition: WireValue {
    var wire: CBOR { .array([shard.wire, code.wire, number.wire]) }

    init(wire: CBOR) throws(WireError) {
        var values = ArgumentReader(wire.arrayValue ?? [], "position of a fragment")
        shard = try values.take()
        code = try values.take()
        number = try values.take()
        try values.finish()
        guard (0..<code.scheme.fragmentCount).contains(number) else {
            throw .badValue(what: "position of a fragment")
        }
    }
}

extension FoundFile: WireValue {
    var wire: CBOR { .array([cid.wire, generation.wire, position?.wire ?? .null]) }

    init(wire: CBOR) throws(WireError) {
        var values = ArgumentReader(wire.arrayValue ?? [], "found file")
        cid = try values.take()
        generation = try values.take()
        position = try values.takeNullable()
        try values.finish()
        guard (0..<1 << 48).contains(generation) else { throw .badValue(what: "found file") }
    }
}
