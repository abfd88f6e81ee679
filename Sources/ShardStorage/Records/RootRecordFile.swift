import Multiformats
import Pinset
import ShardPlanner

/// What is kept of a root beside its shards: enough to make the state again when it is lost.
///
/// A CARv1 whose root is the cluster DAG: the nodes of the cluster DAG, then one dag-cbor block with
/// the rest. Written and durable before the commit command. From cluster version 2 on, it is
/// rewritten with the resulting pin after the commit and after every later change, on every peer.
package struct RootRecordFile: Equatable, Sendable {
    package static let version: UInt64 = 2
    /// The format of a record that includes `sequenced`.
    package static let sequencedVersion: UInt64 = 3
    /// The format of a record whose pin has claims.
    package static let claimsVersion: UInt64 = 4
    /// The longest one read.
    package static let byteLimit = 1 << 30

    package struct Shard: Equatable, Sendable {
        package var description: ShardDescription
        /// That of the copy on this peer; 0 where there is none.
        package var generation: Int

        package init(_ description: ShardDescription, generation: Int) {
            self.description = description
            self.generation = generation
        }

        package init(_ record: ShardRecord, on peer: PeerID) {
            self.init(record.description, generation: record.copy(on: peer)?.generation ?? 0)
        }
    }

    package var upload: UploadID
    package var options: UploadOptions
    /// What makes the root visible.
    package var commit: UploadCommit
    package var clusterNodes: [ListNodeBlock]
    /// In the order of their numbers.
    package var shards: [Shard]
    /// The pin that uses these shards; `nil` before the commit and in cluster version 1.
    package var sequenced: SequencedPin?

    package init(
        upload: UploadID, options: UploadOptions, commit: UploadCommit,
        clusterNodes: [ListNodeBlock], shards: [Shard]
    ) {
        self.upload = upload
        self.options = options
        self.commit = commit
        self.clusterNodes = clusterNodes
        self.shards = shards
    }

    /// The sequenced record of a committed upload; `nil` if no pin uses its shards.
    package init?(_ upload: UploadID, in state: PinsetState, on peer: PeerID) throws {
        guard let pin = state.savedPin(using: upload) else { return nil }
        try self.init(
            upload, pin: SequencedPin(pin, in: state),
            shards: state.shards(ofUpload: upload).map { Shard($0, on: peer) })
    }

    /// The sequenced record of one layout of a pin. This hashes the list of shards.
    package init(_ upload: UploadID, pin: SequencedPin, shards: [Shard]) throws {
        let root = pin.pin.record
        let layout = root.retained.first { $0.upload == upload } ?? root.layout
        self.init(
            upload: upload, options: root.options,
            commit: UploadCommit(
                root: root.root, clusterDAG: layout.clusterDAG, shardCount: shards.count,
                contentByteCount: root.contentByteCount),
            clusterNodes: try ListNode.blocks(for: shards.map(\.description.cid)), shards: shards)
        sequenced = pin
    }

    /// The pin that this upload would create by itself.
    package func initialPin(at time: LogTime) -> SavedPin {
        SavedPin(
            upload: upload, options: options, commit: commit, shards: shards.map(\.description),
            at: time)
    }

    private var format: UInt64 {
        guard let sequenced else { return Self.version }
        return sequenced.pin.catalog == nil ? Self.sequencedVersion : Self.claimsVersion
    }

    /// The file's bytes.
    package var encoded: [UInt8] {
        var entries = [
            CBOR.Entry("clusterDAG", .cid(commit.clusterDAG)),
            CBOR.Entry("content", .unsigned(UInt64(commit.contentByteCount))),
            CBOR.Entry("name", .text(Array(options.name.utf8))),
            // The command that opened the upload has all that was asked for.
            CBOR.Entry("opening", .bytes(Command.openUpload(upload, options).encoded)),
            CBOR.Entry("root", .cid(commit.root)),
            CBOR.Entry("shards", .array(shards.map(\.encoded))),
            CBOR.Entry("upload", .bytes(upload.bytes)),
            CBOR.Entry("version", .unsigned(format)),
        ]
        if let sequenced { entries.append(CBOR.Entry("pin", .bytes(sequenced.encoded))) }
        let record = CBOR.map(entries).encoded
        let cid: CID
        do {
            cid = try record.withUnsafeBytes { bytes in
                try BlockHasher(.sha2_256).cid(version: .v1, codec: .dagCBOR, bytes)
            }
        } catch {
            preconditionFailure("sha2-256 is always there: \(error)")
        }
        return CARWriter.archive(
            roots: [commit.clusterDAG],
            blocks: clusterNodes.map { ($0.cid, $0.bytes) } + [(cid, record)])
    }

    /// Reads what `encoded` writes.
    ///
    /// - Throws: `RootRecordError`.
    package init(decoding file: [UInt8]) throws {
        var blocks: [ListNodeBlock] = []
        // The list of a root's shards is as long as there are shards.
        var reader = CARReader(blockLimit: Self.byteLimit)
        let verifier = BlockVerifier()
        for event in try file.withUnsafeBytes({ try reader.feed($0) }) {
            guard case .section(let section) = event else { continue }
            guard try section.block.withUnsafeBytes({ try verifier.verify(section.cid, $0) }) else {
                throw RootRecordError.damaged(section.cid)
            }
            blocks.append(ListNodeBlock(cid: section.cid, bytes: section.block))
        }
        try reader.finish()
        let record = try CBOR(decoding: blocks.popLast()?.bytes ?? [])
        let version = record["version"]?.unsignedValue ?? 0
        guard (Self.version...Self.claimsVersion).contains(version) else {
            throw RootRecordError.version(version)
        }
        guard let root = record["root"]?.cidValue, let clusterDAG = record["clusterDAG"]?.cidValue,
            let content = record["content"]?.unsignedValue.flatMap(Int.init(exactly:)),
            let opening = record["opening"]?.bytesValue,
            case .openUpload(let upload, let options) = try Command(decoding: opening),
            let shards = record["shards"]?.arrayValue
        else { throw RootRecordError.incomplete }
        self.init(
            upload: upload, options: options,
            commit: UploadCommit(
                root: root, clusterDAG: clusterDAG, shardCount: shards.count,
                contentByteCount: content),
            clusterNodes: blocks, shards: try shards.map(Shard.init))
        if version >= Self.sequencedVersion {
            guard let pin = record["pin"]?.bytesValue else { throw RootRecordError.incomplete }
            sequenced = try SequencedPin(decoding: pin, root: root)
        }
        let nodes = try ListNode.blocks(for: self.shards.map(\.description.cid))
        guard nodes == blocks, nodes.last?.cid == clusterDAG else {
            throw RootRecordError.damaged(clusterDAG)
        }
    }
}

extension RootRecordFile.Shard {
    fileprivate var encoded: CBOR {
        let numbers = [
            generation, description.blockCount, description.payloadByteCount,
            description.fileByteCount, description.depth,
        ]
        return .array([.cid(description.cid)] + numbers.map { .unsigned(UInt64($0)) })
    }

    fileprivate init(_ value: CBOR) throws {
        let items = value.arrayValue ?? []
        let numbers = items.dropFirst().compactMap { $0.unsignedValue.flatMap(Int.init(exactly:)) }
        guard let cid = items.first?.cidValue, items.count == 6, numbers.count == 5 else {
            throw RootRecordError.incomplete
        }
        generation = numbers[0]
        description = ShardDescription(
            cid: cid, blockCount: numbers[1], payloadByteCount: numbers[2],
            fileByteCount: numbers[3], depth: numbers[4])
    }
}

/// Why a file is no record of a root.
package enum RootRecordError: Error, CustomStringConvertible {
    case damaged(CID)
    case version(UInt64)
    case incomplete

    package var description: String {
        switch self {
        case .damaged(let cid): "its block \(cid) is corrupt"
        case .version(let version):
            "it has format \(version), which this version does not support"
        case .incomplete: "a required field is missing"
        }
    }
}
