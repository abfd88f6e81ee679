import Multiformats
import ShardPlanner

extension DiskCommand: WireValue {
    private enum Kind: String {
        case configure, attach, setFault, setDraining, remove, markDamaged
        case adopt, nameFragment, replace, renewRecovery
    }

    var wire: CBOR {
        var fields = FieldWriter()
        func begin(_ kind: Kind, _ holder: PeerID) {
            fields.put("kind", kind.rawValue)
            fields.put("holder", holder)
        }
        switch self {
        case .configure(let peer, let storesShards, let domain):
            begin(.configure, peer)
            fields.put("storesShards", storesShards)
            fields.put("failureDomain", optional: domain)
        case .attach(let join):
            begin(.attach, join.disk)
            fields.put("storage", join.storageID)
            fields.put("capacity", join.capacityByteCount)
            fields.put("attachment", join.attachment)
        case .setFault(let disk, let owner, let fault):
            begin(.setFault, disk)
            fields.put("owner", owner)
            fields.put("fault", optional: fault)
        case .setDraining(let holder, let isDraining):
            begin(.setDraining, holder)
            fields.put("draining", isDraining)
        case .remove(let holder, let acceptingLoss, let acceptingWeaker):
            begin(.remove, holder)
            fields.put("acceptLoss", acceptingLoss)
            fields.put("acceptWeaker", flag: acceptingWeaker)
        case .markDamaged(let holder, let files):
            begin(.markDamaged, holder)
            fields.put("files", files)
        case .adopt(let holder, let files):
            begin(.adopt, holder)
            fields.put("files", files)
        case .nameFragment(let position, let cid, let holder):
            begin(.nameFragment, holder)
            fields.put("position", position)
            fields.put("cid", cid)
        case .replace(let former, let successor):
            begin(.replace, former)
            fields.put("successor", successor)
        case .renewRecovery(let holder): begin(.renewRecovery, holder)
        }
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "disk command")
        let holder: PeerID = try fields.take("holder")
        switch Kind(rawValue: try fields.take("kind")) {
        case .configure:
            self = .configure(
                holder, storesShards: try fields.take("storesShards"),
                failureDomain: try fields.takeOptional("failureDomain"))
        case .attach:
            let place: DiskAttachment = try fields.take("attachment")
            self = .attach(
                DiskJoin(
                    disk: holder, owner: place.owner, storageID: try fields.take("storage"),
                    path: place.path, epoch: place.epoch,
                    capacityByteCount: try fields.takeCount("capacity"), fault: place.fault))
        case .setFault:
            self = .setFault(holder, by: try fields.take("owner"), try fields.takeOptional("fault"))
        case .setDraining: self = .setDraining(holder, try fields.take("draining"))
        case .remove:
            self = .remove(
                holder, acceptingLoss: try fields.take("acceptLoss"),
                acceptingWeaker: try fields.takeOptional("acceptWeaker") ?? false)
        case .markDamaged: self = .markDamaged(holder, try fields.take("files"))
        case .adopt: self = .adopt(holder, try fields.take("files"))
        case .nameFragment:
            self = .nameFragment(try fields.take("position"), try fields.take("cid"), by: holder)
        case .replace: self = .replace(holder, with: try fields.take("successor"))
        case .renewRecovery: self = .renewRecovery(holder)
        case nil: throw .badValue(what: "disk command.kind")
        }
        try fields.finish()
    }
}

extension HeldFile: WireValue {
    var wire: CBOR { .array([shard.wire, generation.wire]) }

    init(wire: CBOR) throws(WireError) {
        var values = ArgumentReader(wire.arrayValue ?? [], "held file")
        try self.init(shard: values.take(), generation: values.take())
        try values.finish()
    }
}

extension DiskAttachment: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("owner", owner)
        fields.put("path", path)
        fields.put("epoch", epoch)
        fields.put("fault", optional: fault)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "disk attachment")
        self.init(
            owner: try fields.take("owner"), path: try fields.take("path"),
            epoch: try fields.takeCount("epoch"), fault: try fields.takeOptional("fault"))
        try fields.finish()
    }
}

extension DiskFailure: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("kind", kind.rawValue)
        fields.put("detail", detail)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "disk failure")
        guard let kind = Kind(rawValue: try fields.take("kind")) else {
            throw .badValue(what: "disk failure.kind")
        }
        self.init(kind, detail: try fields.take("detail"))
        try fields.finish()
    }
}

extension FailureDomain: WireValue {
    var wire: CBOR { rawValue.wire }

    init(wire: CBOR) throws(WireError) {
        guard let domain = FailureDomain(rawValue: try String(wire: wire)) else {
            throw .badValue(what: "failure domain")
        }
        self = domain
    }
}
