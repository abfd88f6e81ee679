import Multiformats
import ShardPlanner

extension FinalSeal: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("upload", upload)
        fields.put("number", number)
        switch files {
        case .replicas(let shard, let receipts):
            fields.put("shard", shard)
            fields.put("receipts", receipts)
        case .fragments(let coded): fields.put("coded", coded)
        }
        fields.put("options", optional: sequel.options)
        fields.put("completion", optional: sequel.completion)
        fields.put("successor", optional: sequel.successor)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "final seal")
        let files: Files
        if let coded: CodedShard = try fields.takeOptional("coded") {
            files = .fragments(coded)
        } else {
            files = try .replicas(fields.take("shard"), receipts: fields.take("receipts"))
        }
        var sequel = Sequel()
        sequel.options = try fields.takeOptional("options")
        sequel.completion = try fields.takeOptional("completion")
        sequel.successor = try fields.takeOptional("successor")
        try self.init(
            fields.take("upload"), number: fields.takeCount("number"), files, then: sequel)
        try fields.finish()
    }
}

extension FinalSeal.Completion: WireValue {
    var wire: CBOR {
        switch self {
        case .write(let commit, let position):
            .array([1.wire, commit.wire, position?.wire ?? .null])
        case .index(let id, let layout, let count):
            .array([2.wire, id.wire, layout.wire, count.wire])
        case .commit(let root): .array([3.wire, root.wire])
        }
    }

    init(wire: CBOR) throws(WireError) {
        var values = ArgumentReader(wire.arrayValue ?? [], "completion")
        switch try values.take() as Int {
        case 1: self = try .write(values.take(), after: values.takeNullable())
        case 2: self = try .index(values.take(), layout: values.take(), shardCount: values.take())
        case 3: self = try .commit(values.take())
        case let number: throw .unknownTag(what: "completion", tag: UInt64(number.magnitude))
        }
        try values.finish()
    }
}

extension SpareUpload: WireValue {
    var wire: CBOR { .array([id.wire, byteCount.wire]) }

    init(wire: CBOR) throws(WireError) {
        var values = ArgumentReader(wire.arrayValue ?? [], "spare upload")
        try self.init(id: values.take(), byteCount: values.take())
        try values.finish()
    }
}
