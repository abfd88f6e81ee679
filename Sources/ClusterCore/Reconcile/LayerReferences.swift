import ShardPlanner

/// Which root records name which layers, on disk or in a write that is about to begin.
struct LayerReferences {
    private var layers: [UploadID: Set<UploadID>] = [:]
    private var records: [UploadID: Set<UploadID>] = [:]

    func anyRecord(naming layer: UploadID) -> UploadID? { records[layer]?.first }

    mutating func add(_ named: [UploadID], to record: UploadID) {
        for layer in named where layer != record {
            layers[record, default: []].insert(layer)
            records[layer, default: []].insert(record)
        }
    }

    mutating func replace(with named: [UploadID], in record: UploadID) {
        for layer in layers.removeValue(forKey: record) ?? [] {
            records[layer]?.remove(record)
            if records[layer]?.isEmpty == true { records[layer] = nil }
        }
        add(named, to: record)
    }
}
