import Multiformats
import ShardPlanner

extension VersionAttributes: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("id", id)
        fields.put("since", optional: since)
        fields.put("recent", bytes: recent)
        fields.put("tree", optional: tree)
        fields.put("provisional", flag: isProvisional)
        fields.put("amended", optional: amendedAt)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "attributes")
        self.init(id: try fields.take("id"))
        since = try fields.takeOptional("since")
        recent = try fields.takeBytes("recent")
        tree = try fields.takeOptional("tree")
        isProvisional = try fields.takeOptional("provisional") ?? false
        amendedAt = try fields.takeOptional("amended")
        try fields.finish()
    }
}

extension VersionAttributes.Tree: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("root", root)
        fields.put("layers", layers)
        fields.put("nodes", nodeCount)
        fields.put("deadNodes", deadNodeCount)
        fields.put("hasAttributes", flag: hasAttributes)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "attribute tree")
        try self.init(
            root: fields.take("root"), nodeCount: fields.takeSerial("nodes") ?? 0,
            deadNodeCount: fields.takeSerial("deadNodes") ?? 0,
            hasAttributes: fields.takeOptional("hasAttributes") ?? false)
        layers = try fields.take("layers")
        try fields.finish()
    }
}

extension AttributeChange: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("attributes", optional: attributes)
        fields.put("basis", optional: basis)
        fields.put("shares", flag: sharesLayers)
        fields.put("layer", optional: layer)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "attribute change")
        try self.init(fields.takeOptional("attributes"), basis: fields.takeOptional("basis"))
        sharesLayers = try fields.takeOptional("shares") ?? false
        layer = try fields.takeOptional("layer")
        try fields.finish()
    }
}
