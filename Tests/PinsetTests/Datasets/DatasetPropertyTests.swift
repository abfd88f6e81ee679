import Multiformats
import SeededRandom
import ShardPlanner
import Testing

@testable import Pinset

/// Three owners apply every operation to three names and three contents.
struct DatasetPropertyTests {
    @Test(arguments: 1...12 as ClosedRange<UInt64>)
    func anOperationOnOneDatasetOrPinChangesNoOther(seed: UInt64) throws {
        var world = DatasetWorld(seed: seed)
        var disk: [[UInt8]: StateRow] = [:]
        for step in 0..<150 {
            let before = world.cluster.state
            let operation = try world.step()
            let (state, context) = (world.cluster.state, "seed \(seed), step \(step): \(operation)")
            try #require(state.checkInvariants() == [], "\(context)")
            try #require(
                Self.records(of: state, besides: operation.subjects)
                    == Self.records(of: before, besides: operation.subjects), "\(context)")
            try world.checkStorage(context)
            for change in world.cluster.state.drainChanges() {
                switch change {
                case .upsert(let row): disk[[row.table.rawValue] + row.key] = row
                case .delete(let table, let key): disk[[table.rawValue] + key] = nil
                }
            }
            guard step % 25 == 24 else { continue }
            let (restored, saved) = (try PinsetState(rows: disk.values), world.cluster.state)
            #expect(restored.digest() == saved.digest() && restored.checkInvariants() == [])
            for owner in DatasetWorld.owners {
                #expect(restored.charge(ofOwner: owner) == saved.charge(ofOwner: owner))
            }
        }
        #expect(world.acceptedCount > 75, "most operations must take effect")
        world.removeEverything()
        #expect(world.cluster.state.shardCount == 0 && world.cluster.state.catalog.claims.isEmpty)
    }

    private static func records(of state: PinsetState, besides subjects: [Subject]) -> [CBOR] {
        let claims = state.catalog.claims.values.filter { !subjects.contains(Subject($0)) }
        let datasets = state.datasets(limit: .max) {
            !subjects.contains(.dataset($0.name, $0.owner))
        }
        return claims.sorted { $0.id < $1.id }.map(\.wire) + datasets.map(\.wire)
    }
}

/// A dataset or a plain pin, with its owner.
private enum Subject: Equatable {
    case dataset(String, String?)
    case pin(CID, String?)

    init(name: String, root: CID, owner: String?) {
        self = name.isEmpty ? .pin(root, owner) : .dataset(name, owner)
    }

    init(_ claim: Claim) {
        self.init(name: claim.options.name, root: claim.root, owner: claim.owner)
    }
}

private struct DatasetWorld {
    /// What an operation was, and what it is allowed to change.
    typealias Operation = (description: String, subjects: [Subject])

    static let owners = ["alice", "bob", "carol"]
    private static let (names, contents) = (["x", "y", "z"], ["r1", "r2", "r3"])

    var cluster = TestCluster(version: ClusterVersion.newest)
    var acceptedCount = 0
    private var random: SeededGenerator
    /// The shards with unreachable blocks that each claim has brought.
    private var extraShards: [ClaimID: Set<String>] = [:]

    init(seed: UInt64) { random = SeededGenerator(seed: seed) }

    mutating func step() throws -> Operation {
        let claims = cluster.state.catalog.claims.values.sorted { $0.id < $1.id }
        guard let claim = claims.randomElement(using: &random), !chance(30) else { return add() }
        if let dataset = cluster.state.dataset(of: claim), chance(50) {
            return try change(dataset, through: claim)
        }
        return try change(claim)
    }

    /// Lets repair finish, and checks that every claim has its blocks and replicas.
    mutating func checkStorage(_ context: String) throws {
        cluster.converge()
        for layout in cluster.state.unverifiedLayouts {
            cluster.run(.confirmLayout(layout.root, layout: layout.layout))
        }
        for claim in cluster.state.catalog.claims.values {
            let record = try #require(cluster.state.record(of: claim, withOwnPolicy: true))
            let extra = (extraShards[claim.id] ?? []).map { cluster.state.shard(Names.cid($0)) }
            let policy = claim.options.policy
            for shard in cluster.state.shards(ofUpload: record.upload) + extra {
                let holders = (shard?.copies ?? []).filter {
                    PlacementDemand(policy).allows(Site(peer: $0.peer, zone: nil, host: nil))
                }
                try #require(
                    holders.count >= policy.replicationMin, "\(claim.reference), \(context)")
            }
        }
    }

    mutating func removeEverything() {
        for dataset in cluster.state.datasets(limit: .max) {
            for tag in cluster.state.tags(of: dataset.id).keys {
                cluster.run(.removeTag(dataset.id, tag))
            }
        }
        cluster.run(
            .removeClaims(Array(cluster.state.catalog.claims.keys), until: nil, keeping: []))
    }

    private mutating func add() -> Operation {
        let (root, owner) = (pick(Self.contents), pick(Self.owners))
        var add = TestAdd(
            root: root, caller: PinCaller(token: owner, isAdmin: chance(10)),
            name: pick(Self.names + [""]),
            shards: pick([["a", "b"], ["c", "d"]]).map { root + $0 })
        if chance(40) { add.min = pick([1, 2]) }
        if chance(20) { add.allowed = pick([["a", "b"], ["b", "c"]]) }
        if chance(30) { add.metadata = [pick(["k", "l"]): owner] }
        if chance(20) { add.lifetime = pick([50_000, 500_000]) }
        if chance(20) {
            add.shards.append(root + pick(["-extra1", "-extra2"]))
            add.hasUnreachableBlocks = true
        }
        if !add.hasUnreachableBlocks, chance(30), let base = cluster.state.allRoots.first {
            // The layout also has a shard with the dead blocks of another version.
            add.base = base.upload
            add.shards.append(owner + "-dead")
        }
        let upload = cluster.prepare(add)
        if cluster.run(.commitUpload(upload.id, upload.commit)).refusal == nil {
            acceptedCount += 1
        } else {
            cluster.run(.abortUpload(upload.id, reason: "refused"))
        }
        if add.hasUnreachableBlocks, let result = cluster.state.upload(upload.id)?.result {
            extraShards[result.claim, default: []].formUnion(add.shards)
        }
        return ("\(add)", [Subject(name: add.name, root: Names.cid(root), owner: owner)])
    }

    private mutating func change(_ claim: Claim) throws -> Operation {
        let (name, owner) = (pick(Self.names + [""]), pick(Self.owners))
        var subjects = [Subject(claim)]
        var command = Command.catalog(.restoreClaims([claim.id]))
        switch Int.random(in: 0..<7, using: &random) {
        case 0: command = .catalog(.removeClaims([claim.id], until: window(), keeping: []))
        case 1: command = .catalog(.updateClaims([claim.id], pinChange(), mayRemove: true))
        case 2:
            var move = PinChange()
            move.name = name
            command = .catalog(.updateClaims([claim.id], move, mayRemove: true))
            subjects.append(Subject(name: name, root: claim.root, owner: claim.owner))
        case 3:
            var options = TestCluster.options(name, copies: pick([1, 2, 3]))
            options.owner = owner
            let intent = AddIntent(
                isAdmin: false, setsReplicationMin: true, setsReplicationMax: true)
            command = .catalog(.claimRoot(claim.root, options, intent))
            subjects = [Subject(name: name, root: claim.root, owner: owner)]
        case 4:
            command = .updatePin(
                claim.root, pinChange(), by: PinCaller(token: owner, isAdmin: false))
            subjects =
                cluster.state.claims(on: claim.root).filter { $0.owner == owner }
                .map(Subject.init) + [.pin(claim.root, owner)]
        case 5:
            let now = cluster.state.logTime
            command = .expirePins(at: now)
            subjects = cluster.state.catalog.claims.values
                .filter { $0.deadline.map { $0 <= now } == true }.map(Subject.init)
        default: break
        }
        return try run(command, on: subjects)
    }

    private mutating func change(_ dataset: Dataset, through claim: Claim) throws -> Operation {
        var subjects = [Subject(claim)]
        let command: CatalogCommand
        switch Int.random(in: 0..<8, using: &random) {
        case 0: command = .addTag(claim.id, pick(["t1", "t2"]))
        case 1: command = .removeTag(dataset.id, pick(["t1", "t2"]))
        case 2:
            var change = DatasetChange()
            change.pin = pinChange()
            change.retention = Retention(last: pick([0, 2]))
            command = .changeDataset(dataset.id, change)
        case 3:
            let name = pick(Self.names)
            command = .renameDataset(dataset.id, name)
            if isFree(name, dataset.owner) { subjects.append(.dataset(name, dataset.owner)) }
        case 4:
            let owner = pick(Self.owners)
            command = .transferDataset(dataset.id, owner: owner)
            if isFree(dataset.name, owner) { subjects.append(.dataset(dataset.name, owner)) }
        case 5: command = .removeDataset(dataset.id, until: window())
        case 6:
            let removed = cluster.state.versions(of: dataset.id, removed: true)
            command = .restoreClaims(Claim.lastRemoved(among: removed).map(\.id))
        default:
            let verdicts = cluster.state.retentionVerdicts(for: dataset.id, Retention(last: 1))
            command = .removeClaims(
                verdicts.filter { !$0.isKept }.map(\.claim.id), until: window(),
                keeping: verdicts.filter(\.isKept).map(\.claim.id))
        }
        return try run(.catalog(command), on: subjects)
    }

    private mutating func run(_ command: Command, on subjects: [Subject]) throws -> Operation {
        #expect(try Command(decoding: command.encoded) == command)
        let outcome = cluster.run(command)
        #expect(try Outcome(wire: outcome.wire) == outcome)
        guard outcome.refusal == nil else { return ("refused \(command)", []) }
        acceptedCount += 1
        return ("\(command)", subjects)
    }

    private func isFree(_ name: String, _ owner: String?) -> Bool {
        cluster.state.dataset(named: name, owner: owner).map {
            cluster.state.catalog.isEmpty($0.id)
        }
            ?? true
    }

    private mutating func pinChange() -> PinChange {
        var change = PinChange()
        if chance(50) { (change.replicationMin, change.replicationMax) = pick([(1, 1), (2, 3)]) }
        if chance(20) { change.allocations = pick([[], ["a", "c"]]).map(Names.peer).sorted() }
        if chance(30) { change.metadata = PinMetadata(["k": pick(Self.names)]) }
        if chance(20) { change.expiry = window().map { .at($0) } ?? .never }
        return change
    }

    private mutating func window() -> LogTime? {
        let end = cluster.state.logTime.millisecondsSinceEpoch + 100_000
        return chance(30) ? nil : LogTime(millisecondsSinceEpoch: end)
    }

    private mutating func pick<Value>(_ values: [Value]) -> Value {
        values[Int.random(in: values.indices, using: &random)]
    }

    private mutating func chance(_ percent: Int) -> Bool {
        Int.random(in: 0..<100, using: &random) < percent
    }
}
