import Multiformats
import ShardPlanner

/// Replaces the layers in the `sources` of a compaction upload with that upload.
package struct LayerSwitch: Equatable, Sendable {
    package var upload: UploadID
    /// The root in the header of its index.
    package var root: CID
    /// 0 removes the layers.
    package var shardCount: Int
    /// The stacks that are known to need no block that the upload omits. They get new IDs, so that
    /// an upload that has seen the old layers cannot open with them as its base. `nil` for a merge,
    /// which omits nothing and applies to every stack that lists all of the layers.
    package var holders: [UploadID]?

    package init(upload: UploadID, root: CID, shardCount: Int, holders: [UploadID]? = nil) {
        self.upload = upload
        self.root = root
        self.shardCount = shardCount
        self.holders = holders
    }
}

/// The layers that stacks will list once a switch is applied.
struct Relayering {
    fileprivate var stacks: [UploadID: (id: UploadID, layers: [UploadID])] = [:]
    fileprivate var layouts: [UploadID: ShardLayout] = [:]

    var changedStacks: [UploadID] { Array(stacks.keys) }

    /// The layers of a stack after the switch; `nil` if they do not change.
    func layers(of stack: UploadID) -> [UploadID]? { stacks[stack]?.layers }
}

/// Validates and applies the replacement of layers in stacks.
extension PinsetState {
    /// - Parameter flat: Flat layouts that are replaced. Stacks rely only on the blocks in the index
    ///   of such a layer, and its successor has all of those.
    func planRelayering(
        _ switches: [LayerSwitch], flat: [(old: UploadID, new: UploadID)]
    ) throws(Refusal) -> Relayering {
        var plan = Relayering()
        for item in switches {
            let old = try replacedLayers(of: item)
            let new = item.shardCount > 0 ? [item.upload] : []
            let holders = item.holders ?? stacks(listing: old)
            guard !holders.isEmpty else { throw .compactionOutdated }
            for id in holders {
                guard item.holders == nil || !isBase(id) else { throw .compactionOutdated }
                try replace(old, with: new, in: id, &plan)
                // New attributes link only to nodes that their basis reaches, in its current layers.
                guard item.holders != nil, stacks[id]?.attributesOf == nil else { continue }
                plan.stacks[id]?.id = UploadID(
                    high: id.high ^ item.upload.high, low: id.low ^ item.upload.low)
            }
        }
        for (old, new) in flat {
            for id in stacks(listing: [old]) where plan.layers(of: id)?.contains(old) != false {
                try replace([old], with: [new], in: id, &plan)
            }
        }
        for (id, new) in plan.stacks.sorted(by: { $0.key < $1.key }) {
            guard new.id == id || !isInUse(new.id) else { throw .uploadExists(new.id) }
            try checkStack(new.layers)
            guard var layout = savedPin(using: id)?.record.layouts.first(where: { $0.upload == id })
            else { continue }
            layout.upload = new.id
            try setLayers(new.layers, of: &layout)
            plan.layouts[id] = layout
        }
        return plan
    }

    mutating func apply(_ plan: Relayering) {
        for (id, new) in plan.stacks.sorted(by: { $0.key < $1.key }) {
            if let layout = plan.layouts[id] {
                replaceLayout(id, with: layout)
                if new.id != id { setStack(nil, for: id) }
            } else if var version = stacks[id]?.attributesOf.flatMap({ claim($0) }) {
                version.updateAttributes {
                    var attributes = $0
                    if attributes.id == id { attributes.tree?.layers = new.layers }
                    return attributes
                }
                saveWithAttributes(version)
            } else if var draft = stacks[id]?.draft.flatMap(draft),
                let index = draft.writes.firstIndex(where: { $0.id == id })
            {
                (draft.writes[index].id, draft.writes[index].layers) = new
                save(draft)
            }
        }
    }

    private func replacedLayers(of item: LayerSwitch) throws(Refusal) -> [UploadID] {
        let old = try openRecord(item.upload, for: .compaction).options.sources
        guard item.shardCount >= 0, !old.isEmpty else {
            throw .badArgument("a switch replaces at least one layer")
        }
        // The stacks have these shards already, so a switch need not wait for their repair.
        let inherited = Set(old.flatMap(shardCIDs(ofUpload:)))
        _ = try completeContent(item.upload, shardCount: item.shardCount, inheriting: inherited)
        guard item.holders == nil else { return old }
        guard Set(shardCIDs(ofUpload: item.upload)) == inherited else {
            throw .badArgument("a merge has exactly the shards of its layers")
        }
        return old
    }

    private func stacks(listing layers: [UploadID]) -> [UploadID] {
        let users = layers.map { manifests[$0]?.stacks.ids ?? [] }
        let fewest = users.min { $0.count < $1.count } ?? []
        return fewest.filter { id in users.allSatisfy { $0.contains(id) } }.sorted()
    }

    private func replace(
        _ old: [UploadID], with new: [UploadID], in id: UploadID, _ plan: inout Relayering
    ) throws(Refusal) {
        guard var layers = plan.layers(of: id) ?? stacks[id]?.layers,
            old.allSatisfy(layers.contains),
            let position = layers.firstIndex(where: old.contains)
        else { throw .compactionOutdated }
        layers.removeAll(where: old.contains)
        layers.insert(contentsOf: new, at: position)
        plan.stacks[id] = (plan.stacks[id]?.id ?? id, layers)
    }
}
