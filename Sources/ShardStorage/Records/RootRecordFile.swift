import Multiformats
import Pinset
import ShardPlanner

/// What is kept of a root beside its shards: enough to make the state again when it is lost.
///
/// A CARv1 whose root is the cluster DAG: the nodes of the cluster DAG, then one dag-cbor block with
/// the rest. Written and durable before the commit command. From cluster version 2 on, it is
/// rewritten with the resulting pin after the commit and after every later change, on every peer.
///
/// The record of a stack lists no shards: its pin names layers, which have records of their own.
/// Neither does the record of a single claim.
package struct RootRecordFile: Equatable, Sendable {
    package static let version: UInt64 = 2
    /// The format of a record that includes `sequenced`.
    package static let sequencedVersion: UInt64 = 3
    /// The format of a record whose pin has claims.
    package static let claimsVersion: UInt64 = 4
    /// The format of a record that includes `layer`.
    package static let layerVersion: UInt64 = 5
    /// The format of a record that includes `claim`, or whose pin names such records.
    package static let splitVersion: UInt64 = 6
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

    /// What a record takes from the state besides its shards.
    package enum Content: Sendable {
        case pin(SequencedPin)
        case layer(SequencedLayer)
        case claim(SequencedClaims)

        /// `nil` if the state needs no record with this ID.
        package init?(_ id: UploadID, in state: PinsetState) {
            if let pin = state.savedPin(using: id) {
                self = .pin(SequencedPin(pin, in: state))
            } else if let layer = SequencedLayer(id, in: state) {
                self = .layer(layer)
            } else if let claim = SequencedClaims(id, in: state) {
                self = .claim(claim)
            } else {
                return nil
            }
        }

        package var sequence: LogIndex {
            switch self {
            case .pin(let pin): pin.sequence
            case .layer(let layer): layer.sequence
            case .claim(let claim): claim.sequence
            }
        }

        /// False for a stack, a claim, and a draft write whose own layer has been replaced.
        package func listsShards(of id: UploadID) -> Bool {
            switch self {
            case .pin(let pin):
                pin.pin.record.layouts.contains { $0.upload == id && $0.layers.isEmpty }
            case .layer(let layer): layer.hasShards
            case .claim: false
            }
        }
    }

    /// What a record that lists shards takes from the state after the last of them.
    package struct Placement: Sendable {
        fileprivate let lastFiles: [ShardFiles]
        fileprivate let index: RecordedIndex?
        fileprivate let lastIndexFiles: [ShardFiles]

        package init(of id: UploadID, in state: PinsetState) {
            lastFiles = state.lastShardFiles(of: id)
            index = state.recordedIndex(of: id)
            lastIndexFiles = state.lastIndexFiles(of: id)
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
    /// Set instead if the shards are only a layer. `commit.root` is then the root of its index.
    package var layer: SequencedLayer?
    /// Set instead for one of the many claims on `commit.root`.
    package var claim: SequencedClaims?
    /// For the last of `shards`, in a sequenced record from cluster version 4 on.
    package var lastFiles: [ShardFiles] = []
    /// The index of `shards`. Releases up to 0.5.0 neither write nor read it.
    package var index: RecordedIndex?
    /// For the last files of `index`.
    package var lastIndexFiles: [ShardFiles] = []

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

    /// The sequenced record of a layout or layer; `nil` if the state needs none.
    package init?(_ id: UploadID, in state: PinsetState, on peer: PeerID) throws {
        guard let content = Content(id, in: state) else { return nil }
        let shards = content.listsShards(of: id) ? state.shards(ofUpload: id) : []
        try self.init(id, content, shards: shards.map { Shard($0, on: peer) }, on: peer)
        if !shards.isEmpty { add(Placement(of: id, in: state)) }
    }

    /// A sequenced record. This hashes the list of shards.
    package init(_ id: UploadID, _ content: Content, shards: [Shard], on peer: PeerID) throws {
        let root: CID
        var byteCount = 0
        var options = UploadOptions(
            name: "", policy: try AllocationPolicy(), shardLimitByteCount: nil, coordinator: peer)
        switch content {
        case .pin(let pin):
            let record = pin.pin.record
            (root, options, byteCount) = (record.root, record.options, record.contentByteCount)
        case .layer(let layer): root = layer.root
        case .claim(let claim): root = claim.catalog.claims[0].root
        }
        let nodes = try ListNode.blocks(for: shards.map(\.description.cid))
        guard let clusterDAG = nodes.last?.cid else { preconditionFailure("a list has a top node") }
        self.init(
            upload: id, options: options,
            commit: UploadCommit(
                root: root, clusterDAG: clusterDAG, shardCount: shards.count,
                contentByteCount: byteCount),
            clusterNodes: nodes, shards: shards)
        switch content {
        case .pin(let pin): sequenced = pin
        case .layer(let layer): self.layer = layer
        case .claim(let claim): self.claim = claim
        }
    }

    package mutating func add(_ placement: Placement) {
        lastFiles = placement.lastFiles
        (index, lastIndexFiles) = (placement.index, placement.lastIndexFiles)
    }

    /// The shards and the files of their index.
    package var listedFiles: [ShardDescription] { shards.map(\.description) + (index?.files ?? []) }

    /// The position in the log that the record describes.
    package var sequence: LogIndex {
        sequenced?.sequence ?? layer?.sequence ?? claim?.sequence ?? .beforeFirst
    }

    /// The cluster time at that position; `nil` for a record without a sequence.
    package var time: LogTime? { sequenced?.time ?? layer?.time ?? claim?.time }

    /// The pin that this upload would create by itself.
    package func initialPin(at time: LogTime) -> SavedPin {
        SavedPin(
            upload: upload, options: options, commit: commit, shards: shards.map(\.description),
            at: time)
    }

    private var format: UInt64 {
        if claim != nil || sequenced?.pin.catalog?.otherClaims.isEmpty == false {
            return Self.splitVersion
        }
        guard let sequenced else { return layer == nil ? Self.version : Self.layerVersion }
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
        if let layer { entries.append(CBOR.Entry("layer", .bytes(layer.encoded))) }
        if let claim { entries.append(CBOR.Entry("claim", .bytes(claim.encoded))) }
        if !lastFiles.isEmpty {
            entries.append(CBOR.Entry("files", .bytes(ShardFiles.encoded(lastFiles))))
        }
        if let index {
            let fields = [
                CBOR.Entry("files", .bytes(ShardFiles.encoded(lastIndexFiles))),
                CBOR.Entry("shards", .array(index.files.map { Shard($0, generation: 0).encoded })),
                CBOR.Entry("unchecked", .unsigned(index.isUnchecked ? 1 : 0)),
            ]
            entries.append(CBOR.Entry("index", .map(fields)))
        }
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
        guard (Self.version...Self.splitVersion).contains(version) else {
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
        if version == Self.layerVersion {
            guard let bytes = record["layer"]?.bytesValue else { throw RootRecordError.incomplete }
            layer = try SequencedLayer(decoding: bytes, root: root)
        } else if version == Self.splitVersion, let bytes = record["claim"]?.bytesValue {
            claim = try SequencedClaims(decoding: bytes, root: root)
        } else if version >= Self.sequencedVersion {
            guard let pin = record["pin"]?.bytesValue else { throw RootRecordError.incomplete }
            sequenced = try SequencedPin(decoding: pin, root: root)
        }
        if let bytes = record["files"]?.bytesValue {
            lastFiles = try ShardFiles.list(decoding: bytes)
            guard lastFiles.count <= shards.count else { throw RootRecordError.incomplete }
        }
        if let fields = record["index"] {
            guard let files = fields["shards"]?.arrayValue, !files.isEmpty,
                let locations = fields["files"]?.bytesValue
            else { throw RootRecordError.incomplete }
            index = RecordedIndex(
                files: try files.map { try Shard($0).description },
                isUnchecked: fields["unchecked"]?.unsignedValue != 0)
            lastIndexFiles = try ShardFiles.list(decoding: locations)
            guard lastIndexFiles.count <= files.count else { throw RootRecordError.incomplete }
        }
        let nodes = try ListNode.blocks(for: self.shards.map(\.description.cid))
        guard nodes == blocks, nodes.last?.cid == clusterDAG else {
            throw RootRecordError.damaged(clusterDAG)
        }
    }
}

extension RootRecordFile.Shard {
    fileprivate var encoded: CBOR {
        let numbers =
            [
                generation, description.blockCount, description.payloadByteCount,
                description.fileByteCount, description.depth,
            ] + (description.compressedByteCount.map { [$0] } ?? [])
        return .array([.cid(description.cid)] + numbers.map { .unsigned(UInt64($0)) })
    }

    fileprivate init(_ value: CBOR) throws {
        let items = value.arrayValue ?? []
        let numbers = items.dropFirst().compactMap { $0.unsignedValue.flatMap(Int.init(exactly:)) }
        guard let cid = items.first?.cidValue, (5...6).contains(numbers.count),
            items.count == numbers.count + 1
        else {
            throw RootRecordError.incomplete
        }
        generation = numbers[0]
        description = ShardDescription(
            cid: cid, blockCount: numbers[1], payloadByteCount: numbers[2],
            fileByteCount: numbers[3], depth: numbers[4],
            compressedByteCount: numbers.dropFirst(5).first)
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
