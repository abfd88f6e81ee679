import Multiformats
import ShardPlanner

extension UploadPurpose: WireValue {
    var wire: CBOR {
        switch self {
        case .content: .null
        case .index: .string("index")
        case .compaction: .string("compaction")
        case .repair(let shard): shard.wire
        }
    }

    /// Rejects `content`, whose only encoding is an absent field.
    init(wire: CBOR) throws(WireError) {
        switch wire.stringValue {
        case "index": self = .index
        case "compaction": self = .compaction
        default: self = .repair(try CID(wire: wire))
        }
    }
}

extension LayoutSwitch: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("upload", upload)
        fields.put("clusterDAG", clusterDAG)
        fields.put("shards", shardCount)
        fields.put("live", liveByteCount)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "layout switch")
        upload = try fields.take("upload")
        clusterDAG = try fields.take("clusterDAG")
        shardCount = try fields.takeCount("shards")
        liveByteCount = try fields.takeCount("live")
        try fields.finish()
    }
}

extension IndexRecord {
    var rowValue: CBOR {
        var fields = FieldWriter()
        fields.put("upload", upload)
        fields.put("descriptor", bytes: descriptor)
        return fields.wire
    }

    init(rowValue: CBOR) throws(WireError) {
        var fields = try FieldReader(rowValue, "index row")
        upload = try fields.take("upload")
        descriptor = try fields.takeBytes("descriptor")
        try fields.finish()
    }
}

/// Only a detached manifest has a row. The others are derived from their upload, root or index.
extension Manifest {
    var rowValue: CBOR {
        var fields = FieldWriter()
        fields.put("policy", policy)
        fields.put("base", owner == .base)
        fields.put("index", isIndex)
        fields.put("root", optional: indexRoot)
        return fields.wire
    }

    init(rowValue: CBOR) throws(WireError) {
        var fields = try FieldReader(rowValue, "detached row")
        let isBase: Bool = try fields.take("base")
        self.init(
            policy: try fields.take("policy"), owner: isBase ? .base : .releasing,
            isIndex: try fields.take("index"))
        indexRoot = try fields.takeOptional("root")
        try fields.finish()
    }
}
