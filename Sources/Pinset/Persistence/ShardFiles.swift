import Multiformats
import ShardPlanner

/// Where the intact files of a shard were when a root record was written.
///
/// One command can seal a shard and complete its write. With this, a recovery restores the write to
/// a state that has missed that command.
package struct ShardFiles: Equatable, Sendable {
    /// A record has the files of this many of its last shards.
    package static let recordedShardCount = 32

    fileprivate struct File: Equatable, Sendable {
        let holder: PeerID
        let generation: Int
        let byteCount: Int
    }

    fileprivate struct Coding: Equatable, Sendable {
        let code: FragmentCode
        let fragments: [CID]
        /// By fragment number.
        let files: [[File]]
    }

    fileprivate let replicas: [File]
    fileprivate let codings: [Coding]

    package static func encoded(_ list: [ShardFiles]) -> [UInt8] { list.wire.encoded }

    package static func list(decoding bytes: [UInt8]) throws(WireError) -> [ShardFiles] {
        try [ShardFiles](wire: Wire.decode(bytes))
    }
}

extension PinsetState {
    /// For the last shards of a layer or a flat layout; empty before cluster version 4.
    package func lastShardFiles(of id: UploadID) -> [ShardFiles] {
        guard rules.hasEpochs, let count = manifests[id]?.entries.count else { return [] }
        func intact(_ record: ShardRecord) -> [ShardFiles.File] {
            record.copies.filter(\.isGood).map {
                ShardFiles.File(
                    holder: $0.peer, generation: $0.generation, byteCount: $0.fileByteCount)
            }
        }
        let last = shards(ofUpload: id, from: max(0, count - ShardFiles.recordedShardCount))
        return last.map { shard in
            let codings = shard.codings.map {
                ShardFiles.Coding(
                    code: $0.code, fragments: $0.fragments, files: fragments(of: $0).map(intact)
                )
            }
            return ShardFiles(replicas: intact(shard), codings: codings)
        }
    }

    /// The recorded files that this state can list.
    func found(_ recorded: ShardFiles, of shard: ShardDescription) -> FoundShard {
        func receipts(_ files: [ShardFiles.File], of cid: CID) -> [Receipt] {
            files.compactMap { file in
                guard let holder = peers[file.holder], holder.storesShards,
                    file.generation >= generation(ofShard: cid, on: file.holder)
                else { return nil }
                return Receipt(
                    peer: file.holder, storageID: holder.storageID, generation: file.generation,
                    fileByteCount: file.byteCount)
            }
        }
        var found = FoundShard()
        found.replicas = receipts(recorded.replicas, of: shard.cid)
        found.codings = recorded.codings.map { coding in
            FoundShard.Coding(
                code: coding.code,
                fragments: coding.fragments.map {
                    ShardDescription(fragment: $0, of: shard, coding.code)
                },
                receipts: zip(coding.files, coding.fragments).map { receipts($0, of: $1) })
        }
        return found
    }
}

extension ShardDescription {
    package init(fragment cid: CID, of shard: ShardDescription, _ code: FragmentCode) {
        let layout = code.layout(shardByteCount: shard.fileByteCount)
        self.init(
            cid: cid, blockCount: layout.blockCount, payloadByteCount: layout.payloadByteCount,
            fileByteCount: layout.fileByteCount, depth: layout.depth)
    }
}

extension ShardFiles: WireValue {
    var wire: CBOR { .array([replicas.wire, codings.wire]) }

    init(wire: CBOR) throws(WireError) {
        var values = ArgumentReader(wire.arrayValue ?? [], "files of a shard")
        replicas = try values.take()
        codings = try values.take()
        try values.finish()
    }
}

extension ShardFiles.File: WireValue {
    var wire: CBOR { .array([holder.wire, generation.wire, byteCount.wire]) }

    init(wire: CBOR) throws(WireError) {
        var values = ArgumentReader(wire.arrayValue ?? [], "file of a shard")
        holder = try values.take()
        generation = try values.take()
        byteCount = try values.take()
        try values.finish()
        guard [generation, byteCount].allSatisfy((0..<1 << 48).contains) else {
            throw .badValue(what: "file of a shard")
        }
    }
}

extension ShardFiles.Coding: WireValue {
    var wire: CBOR { .array([code.wire, fragments.wire, files.wire]) }

    init(wire: CBOR) throws(WireError) {
        var values = ArgumentReader(wire.arrayValue ?? [], "fragments of a shard")
        code = try values.take()
        fragments = try values.take()
        files = try values.take()
        try values.finish()
        guard fragments.count == code.scheme.fragmentCount, files.count == fragments.count else {
            throw .badValue(what: "fragments of a shard")
        }
    }
}
