import Multiformats
import ShardPlanner

/// A command on the wire is the DAG-CBOR list `[format version, number, fields]`.
///
/// The version comes first, so that a program can refuse what it cannot know. Numbers are never
/// used again for another command.
extension Command {
    /// The newest format this program reads. Each command is written in its `requiredVersion`.
    package static let formatVersion = UInt64(ClusterVersion.newest)

    /// The number of each command.
    enum Number: UInt64 {
        case joinPeer = 1
        case setCapacity = 2
        case setPeerStatus = 3
        case drainPeer = 4
        case undrainPeer = 5
        case forgetPeer = 6
        case disk = 7
        case setMaintenance = 8
        case expireMaintenance = 9
        case setDemoted = 10
        case setRotation = 11
        case openUpload = 16
        case reserveShard = 17
        case extendReservation = 18
        case reallocateShard = 19
        case sealShard = 20
        case commitUpload = 21
        case abortUpload = 22
        case renewUpload = 23
        case expireUpload = 24
        case forgetEndedUploads = 25
        case sealFragments = 26
        case reuseShards = 27
        case commitUploads = 28
        case lease = 29
        case unpin = 32
        case expirePins = 33
        case removeRoot = 34
        case restoreRoot = 35
        case updatePin = 36
        case releaseReplacedLayouts = 37
        case releaseShards = 38
        case switchLayouts = 39
        case attachIndex = 40
        case discardIndex = 41
        case confirmLayout = 42
        case catalog = 43
        case confirmDropped = 48
        case markDamaged = 49
        case markWhole = 50
        case dropDamaged = 51
        case dropSurplus = 52
        case beginRepair = 53
        case finishRepair = 54
        case retireForms = 55
        case setMode = 64
        case addToken = 65
        case removeToken = 66
        case activateVersion = 67
        case resetTime = 68
        case restoreDates = 69
        case attributed = 80
        case noteRecoveryFinish = 81
    }

    /// The one canonical encoding.
    package var encoded: [UInt8] {
        let (number, fields) = numbered
        return CBOR.array([
            requiredVersion.wire, .unsigned(number.rawValue), fields.wire,
        ]).encoded
    }

    /// Reads a command.
    ///
    /// - Throws: `newerVersion` for a format this program does not know yet, and one of the other
    ///   errors for everything else that `encoded` does not write.
    package init(decoding bytes: [UInt8]) throws(WireError) {
        guard let items = try Wire.decode(bytes).arrayValue,
            let version = items.first?.unsignedValue
        else { throw .badValue(what: "command") }
        guard version <= Self.formatVersion else {
            throw .newerVersion(what: "command", found: version, newest: Self.formatVersion)
        }
        guard items.count == 3, let tag = items[1].unsignedValue
        else { throw .badValue(what: "command") }
        guard let number = Number(rawValue: tag) else {
            throw .unknownTag(what: "command", tag: tag)
        }
        var fields = try FieldReader(items[2], "command \(number)")
        switch number {
        case .joinPeer, .setCapacity, .setPeerStatus, .drainPeer, .undrainPeer, .forgetPeer,
            .confirmDropped, .markDamaged, .markWhole, .dropDamaged, .dropSurplus:
            self = try Self.peerCommand(number, &fields)
        case .openUpload, .commitUpload, .abortUpload, .renewUpload, .expireUpload,
            .forgetEndedUploads, .attachIndex, .beginRepair, .finishRepair:
            self = try Self.uploadCommand(number, &fields)
        case .reserveShard, .extendReservation, .reallocateShard, .sealShard, .sealFragments,
            .reuseShards:
            self = try Self.shardCommand(number, &fields)
        case .commitUploads: self = .commitUploads(try fields.take("commits"))
        case .unpin: self = .unpin(try fields.take("root"))
        case .expirePins: self = .expirePins(at: try fields.take("at"))
        case .removeRoot:
            let root: CID = try fields.take("root")
            self = .removeRoot(root, until: try fields.take("until"))
        case .restoreRoot: self = .restoreRoot(try fields.take("root"))
        case .updatePin:
            self = .updatePin(
                try fields.take("root"), try fields.take("change"), by: try fields.take("caller"))
        case .releaseReplacedLayouts: self = .releaseReplacedLayouts(try fields.take("root"))
        case .confirmLayout:
            self = .confirmLayout(try fields.take("root"), layout: try fields.take("layout"))
        case .releaseShards: self = .releaseShards
        case .setMaintenance:
            self = .setMaintenance(
                try fields.take("peers"), until: try fields.takeOptional("until"))
        case .expireMaintenance:
            self = .expireMaintenance(try fields.take("peer"), until: try fields.take("until"))
        case .setDemoted: self = .setDemoted(try fields.take("peer"), try fields.take("demoted"))
        case .setRotation:
            self = .setRotation(try fields.take("peer"), try fields.takeOptional("rotation"))
        case .lease: self = .lease(try fields.take("command"))
        case .disk: self = .disk(try fields.take("command"))
        case .catalog: self = .catalog(try fields.take("command"))
        case .switchLayouts:
            self = .switchLayouts(
                try fields.take("switches"), retiring: try fields.take("retiring"))
        case .discardIndex:
            self = .discardIndex(layout: try fields.take("layout"), index: try fields.take("index"))
        case .retireForms:
            self = .retireForms(try fields.take("shard"), keeping: try fields.takeOptional("keep"))
        case .activateVersion:
            self = .activateVersion(
                try fields.takeCount("version"), members: try fields.take("members"))
        case .resetTime: self = .resetTime(to: try fields.take("to"))
        case .restoreDates: self = .restoreDates(after: try fields.take("after"))
        case .attributed: self = try Self.attributed(from: &fields)
        case .noteRecoveryFinish: self = .noteRecoveryFinish
        case .setMode:
            let mode: ClusterMode = try fields.take("mode")
            self = .setMode(mode, isOn: try fields.take("on"))
        case .addToken:
            let digest = try TokenRecord.checked(digest: try fields.takeBytes("digest"))
            self = .addToken(try TokenRecord(digest: digest, from: &fields))
        case .removeToken:
            self = .removeToken(
                digest: try TokenRecord.checked(digest: try fields.takeBytes("digest")))
        }
        try fields.finish()
        guard version == requiredVersion else { throw .badValue(what: "command") }
    }

    // MARK: - Writing

    private var numbered: (Number, FieldWriter) {
        var fields = FieldWriter()
        let number: Number
        switch self {
        case .joinPeer(let join):
            number = .joinPeer
            join.put(into: &fields)
        case .setCapacity(let peer, let byteCount):
            number = .setCapacity
            fields.put("peer", peer)
            fields.put("bytes", byteCount)
        case .setPeerStatus(let peer, let status):
            number = .setPeerStatus
            fields.put("peer", peer)
            fields.put("downSince", status)
        case .drainPeer(let peer):
            number = .drainPeer
            fields.put("peer", peer)
        case .undrainPeer(let peer):
            number = .undrainPeer
            fields.put("peer", peer)
        case .forgetPeer(let peer, let acceptingLoss, let acceptingWeaker):
            number = .forgetPeer
            fields.put("peer", peer)
            fields.put("acceptLoss", acceptingLoss)
            fields.put("acceptWeaker", flag: acceptingWeaker)
        case .confirmDropped(let peer, let shard, let generation):
            number = .confirmDropped
            fields.put(peer, shard, generation)
        case .markDamaged(let peer, let shard, let generation):
            number = .markDamaged
            fields.put(peer, shard, generation)
        case .markWhole(let peer, let shard, let generation):
            number = .markWhole
            fields.put(peer, shard, generation)
        case .dropDamaged(let peer, let shard, let generation):
            number = .dropDamaged
            fields.put(peer, shard, generation)
        case .dropSurplus(let peer, let shard, let generation):
            number = .dropSurplus
            fields.put(peer, shard, generation)
        case .setMode(let mode, let isOn):
            number = .setMode
            fields.put("mode", mode)
            fields.put("on", isOn)
        case .addToken(let token):
            number = .addToken
            fields.put("digest", bytes: token.digest)
            token.put(into: &fields)
        case .removeToken(let digest):
            number = .removeToken
            fields.put("digest", bytes: digest)
        case .removeRoot(let root, let until):
            number = .removeRoot
            fields.put("root", root)
            fields.put("until", until)
        case .restoreRoot(let root):
            number = .restoreRoot
            fields.put("root", root)
        case .updatePin(let root, let change, let caller):
            number = .updatePin
            fields.put("root", root)
            fields.put("change", change)
            fields.put("caller", caller)
        case .releaseReplacedLayouts(let root):
            number = .releaseReplacedLayouts
            fields.put("root", root)
        case .confirmLayout(let root, let layout):
            number = .confirmLayout
            fields.put("root", root)
            fields.put("layout", layout)
        case .releaseShards: number = .releaseShards
        case .catalog(let command):
            number = .catalog
            fields.put("command", command)
        case .switchLayouts(let switches, let retiring):
            number = .switchLayouts
            fields.put("switches", switches)
            fields.put("retiring", retiring)
        case .discardIndex(let layout, let index):
            number = .discardIndex
            fields.put("layout", layout)
            fields.put("index", index)
        case .retireForms(let shard, let code):
            number = .retireForms
            fields.put("shard", shard)
            fields.put("keep", optional: code)
        case .activateVersion(let version, let members):
            number = .activateVersion
            fields.put("version", version)
            fields.put("members", members)
        case .resetTime(let time):
            number = .resetTime
            fields.put("to", time)
        case .setMaintenance(let peers, let end):
            number = .setMaintenance
            fields.put("peers", peers)
            fields.put("until", optional: end)
        case .expireMaintenance(let peer, let end):
            number = .expireMaintenance
            fields.put("peer", peer)
            fields.put("until", end)
        case .setDemoted(let peer, let isDemoted):
            number = .setDemoted
            fields.put("peer", peer)
            fields.put("demoted", isDemoted)
        case .setRotation(let peer, let rotation):
            number = .setRotation
            fields.put("peer", peer)
            fields.put("rotation", optional: rotation)
        case .lease(let command):
            number = .lease
            fields.put("command", command)
        case .disk(let command):
            number = .disk
            fields.put("command", command)
        case .attributed(let command, let actors):
            number = .attributed
            fields.put("command", bytes: command.encoded)
            fields.put("by", actors)
        case .noteRecoveryFinish: number = .noteRecoveryFinish
        case .restoreDates(let time):
            number = .restoreDates
            fields.put("after", time)
        case .unpin(let root):
            number = .unpin
            fields.put("root", root)
        case .expirePins(let at):
            number = .expirePins
            fields.put("at", at)
        default:
            return uploadNumbered
        }
        return (number, fields)
    }

    private var uploadNumbered: (Number, FieldWriter) {
        var fields = FieldWriter()
        switch self {
        case .openUpload(let id, let options):
            fields.put("upload", id)
            fields.put("options", options)
            return (.openUpload, fields)
        case .reserveShard(let id, let number, let byteCount):
            fields.put("upload", id)
            fields.put("number", number)
            fields.put("bytes", byteCount)
            return (.reserveShard, fields)
        case .extendReservation(let id, let number, let byteCount):
            fields.put("upload", id)
            fields.put("number", number)
            fields.put("bytes", byteCount)
            return (.extendReservation, fields)
        case .reallocateShard(let id, let number, let excluding):
            fields.put("upload", id)
            fields.put("number", number)
            fields.put("excluding", excluding)
            return (.reallocateShard, fields)
        case .sealShard(let id, let number, let shard, let receipts):
            fields.put("upload", id)
            fields.put("number", number)
            fields.put("shard", shard)
            fields.put("receipts", receipts)
            return (.sealShard, fields)
        case .sealFragments(let id, let number, let coded):
            fields.put("upload", id)
            fields.put("number", number)
            fields.put("coded", coded)
            return (.sealFragments, fields)
        case .reuseShards(let id, let number, let shards):
            fields.put("upload", id)
            fields.put("number", number)
            fields.put("shards", shards)
            return (.reuseShards, fields)
        case .attachIndex(let id, let layout, let shardCount, let descriptor):
            fields.put("upload", id)
            fields.put("layout", layout)
            fields.put("shards", shardCount)
            fields.put("descriptor", bytes: descriptor)
            return (.attachIndex, fields)
        case .beginRepair(let id, let request):
            fields.put("upload", id)
            fields.put("request", request)
            return (.beginRepair, fields)
        case .finishRepair(let id, let receipts):
            fields.put("upload", id)
            fields.put("receipts", receipts)
            return (.finishRepair, fields)
        case .commitUpload(let id, let commit):
            fields.put("upload", id)
            commit.put(into: &fields)
            return (.commitUpload, fields)
        case .commitUploads(let commits):
            fields.put("commits", commits)
            return (.commitUploads, fields)
        case .abortUpload(let id, let reason):
            fields.put("upload", id)
            fields.put("reason", reason)
            return (.abortUpload, fields)
        case .renewUpload(let id):
            fields.put("upload", id)
            return (.renewUpload, fields)
        case .expireUpload(let id, let renewals):
            fields.put("upload", id)
            fields.put("renewals", renewals)
            return (.expireUpload, fields)
        case .forgetEndedUploads(let before):
            fields.put("before", before)
            return (.forgetEndedUploads, fields)
        default: preconditionFailure("every command has a number")
        }
    }

    // MARK: - Reading

    private static func peerCommand(
        _ number: Number, _ fields: inout FieldReader
    ) throws(WireError) -> Command {
        if number == .joinPeer { return .joinPeer(try PeerJoin(from: &fields)) }
        let peer: PeerID = try fields.take("peer")
        switch number {
        case .setCapacity: return .setCapacity(peer, byteCount: try fields.takeCount("bytes"))
        case .setPeerStatus: return .setPeerStatus(peer, try fields.take("downSince"))
        case .drainPeer: return .drainPeer(peer)
        case .undrainPeer: return .undrainPeer(peer)
        case .forgetPeer:
            return .forgetPeer(
                peer, acceptingLoss: try fields.take("acceptLoss"),
                acceptingWeaker: try fields.takeOptional("acceptWeaker") ?? false)
        case .confirmDropped, .markDamaged, .markWhole, .dropDamaged, .dropSurplus:
            let shard: CID = try fields.take("shard")
            let generation = try fields.takeCount("generation")
            return switch number {
            case .markDamaged: .markDamaged(peer, shard: shard, generation: generation)
            case .markWhole: .markWhole(peer, shard: shard, generation: generation)
            case .dropDamaged: .dropDamaged(peer, shard: shard, generation: generation)
            case .dropSurplus: .dropSurplus(peer, shard: shard, generation: generation)
            default: .confirmDropped(peer, shard: shard, generation: generation)
            }
        default: preconditionFailure("no command for a peer")
        }
    }

    private static func uploadCommand(
        _ number: Number, _ fields: inout FieldReader
    ) throws(WireError) -> Command {
        if number == .forgetEndedUploads {
            return .forgetEndedUploads(endedBefore: try fields.take("before"))
        }
        let id: UploadID = try fields.take("upload")
        switch number {
        case .openUpload: return .openUpload(id, try fields.take("options"))
        case .commitUpload: return .commitUpload(id, try UploadCommit(from: &fields))
        case .abortUpload: return .abortUpload(id, reason: try fields.take("reason"))
        case .attachIndex:
            return .attachIndex(
                id, layout: try fields.take("layout"), shardCount: try fields.takeCount("shards"),
                descriptor: try fields.takeBytes("descriptor"))
        case .beginRepair: return .beginRepair(id, try fields.take("request"))
        case .finishRepair: return .finishRepair(id, receipts: try fields.take("receipts"))
        case .renewUpload: return .renewUpload(id)
        case .expireUpload: return .expireUpload(id, renewals: try fields.takeCount("renewals"))
        default: preconditionFailure("no command for an upload")
        }
    }

    private static func shardCommand(
        _ number: Number, _ fields: inout FieldReader
    ) throws(WireError) -> Command {
        let id: UploadID = try fields.take("upload")
        let shardNumber = try fields.takeCount("number")
        switch number {
        case .reserveShard:
            return .reserveShard(
                id, number: shardNumber, byteCount: try fields.takeCount("bytes"))
        case .extendReservation:
            return .extendReservation(
                id, number: shardNumber, byteCount: try fields.takeCount("bytes"))
        case .reallocateShard:
            return .reallocateShard(
                id, number: shardNumber, excluding: try fields.take("excluding"))
        case .sealFragments:
            return .sealFragments(id, number: shardNumber, try fields.take("coded"))
        case .reuseShards:
            return .reuseShards(id, from: shardNumber, shards: try fields.take("shards"))
        case .sealShard:
            let shard: ShardDescription = try fields.take("shard")
            return .sealShard(
                id, number: shardNumber, shard, receipts: try fields.take("receipts"))
        default: preconditionFailure("no command for a shard")
        }
    }
}

extension FieldWriter {
    /// A copy, as commands name it.
    fileprivate mutating func put(_ peer: PeerID, _ shard: CID, _ generation: Int) {
        put("peer", peer)
        put("shard", shard)
        put("generation", generation)
    }
}

extension PeerJoin {
    fileprivate func put(into fields: inout FieldWriter) {
        fields.put("peer", peer)
        fields.put("name", name)
        fields.put("addresses", addresses)
        fields.put("zone", optional: zone)
        fields.put("host", optional: host)
        fields.put("storage", storageID)
        fields.put("capacity", capacityByteCount)
        fields.put("replaceStorage", replacesStorage)
    }

    fileprivate init(from fields: inout FieldReader) throws(WireError) {
        peer = try fields.take("peer")
        name = try fields.take("name")
        addresses = try fields.take("addresses")
        zone = try fields.takeOptional("zone")
        host = try fields.takeOptional("host")
        storageID = try fields.take("storage")
        capacityByteCount = try fields.takeCount("capacity")
        replacesStorage = try fields.take("replaceStorage")
    }
}

extension RootCommit: WireValue {
    var wire: CBOR {
        var fields = FieldWriter()
        fields.put("upload", upload)
        commit.put(into: &fields)
        return fields.wire
    }

    init(wire: CBOR) throws(WireError) {
        var fields = try FieldReader(wire, "root commit")
        upload = try fields.take("upload")
        commit = try UploadCommit(from: &fields)
        try fields.finish()
    }
}

extension UploadCommit {
    fileprivate func put(into fields: inout FieldWriter) {
        fields.put("root", root)
        fields.put("clusterDAG", clusterDAG)
        fields.put("shards", shardCount)
        fields.put("content", contentByteCount)
        fields.put("intent", optional: intent)
        fields.put("live", optional: liveByteCount)
        fields.put("files", optional: fileCount)
        fields.put("composition", optional: composition)
        fields.put("attributes", optional: attributes)
        fields.put("keyed", optional: keyedUpload)
    }

    fileprivate init(from fields: inout FieldReader) throws(WireError) {
        root = try fields.take("root")
        clusterDAG = try fields.take("clusterDAG")
        shardCount = try fields.takeCount("shards")
        contentByteCount = try fields.takeCount("content")
        intent = try fields.takeOptional("intent")
        liveByteCount = try fields.takeOptional("live")
        fileCount = try fields.takeOptional("files")
        composition = try fields.takeOptional("composition")
        attributes = try fields.takeOptional("attributes")
        keyedUpload = try fields.takeOptional("keyed")
    }
}
