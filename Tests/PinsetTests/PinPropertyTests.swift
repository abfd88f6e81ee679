import Multiformats
import SeededRandom
import ShardPlanner
import Testing

@testable import Pinset

/// Random adds, updates and removals by several tokens, checked against the rules of RFC 0016.
struct PinPropertyTests {
    @Test(arguments: 0..<8 as Range<UInt64>)
    func noRequestWeakensAPinWithoutPermission(seed: UInt64) throws {
        var run = PinRun(random: SeededGenerator(seed: seed))
        for _ in 0..<200 { try run.step() }
        #expect(run.readdCount > 50)
        for root in run.cluster.state.allRoots.map(\.root) { run.cluster.run(.unpin(root)) }
        #expect(run.cluster.state.shardCount == 0)
    }
}

private struct PinRun {
    var random: SeededGenerator
    var cluster = TestCluster(version: 2)
    var readdCount = 0
    /// Per root, tracked independently of the state: who added it, and its unreachable blocks.
    var adders: [String: [PinCaller]] = [:]
    var extraShards: [String: Set<String>] = [:]
    var savedRows: [[UInt8]: StateRow] = [:]

    mutating func step() throws {
        let root = pick(["r", "q"])
        let caller = pick([PinCaller.alice, .alice, .alice, .bob, .admin])
        switch Int.random(in: 0..<12, using: &random) {
        case 0..<7: try add(root, by: caller)
        case 7..<10: try update(root, by: caller)
        case 10:
            cluster.run(.removeRoot(Names.cid(root), until: cluster.state.logTime))
            try checkSavedRows()
            let restores = pick([true, false, false])
            cluster.run(restores ? .restoreRoot(Names.cid(root)) : .unpin(Names.cid(root)))
            if !restores { (adders[root], extraShards[root]) = (nil, nil) }
        default: cluster.converge()
        }
        try #require(cluster.state.checkInvariants() == [])
        for (root, callers) in adders {
            #expect(try cluster.record(root).owner == callers[0].token)
        }
        for shard in extraShards.values.joined() { #expect(!cluster.holders(of: shard).isEmpty) }
    }

    private mutating func add(_ root: String, by caller: PinCaller) throws {
        var add = TestAdd(root: root, caller: caller, name: pick(["", "", "x", "y"]))
        (add.min, add.max) = factors()
        add.allowed = add.min == 3 ? [] : pick([[], [], ["a", "b"], ["b", "c"]])
        add.metadata = pick([[:], ["k": "1"], ["k": "2"], ["l": "1"]])
        add.lifetime = pick([nil, 10_000, 100_000, 1_000_000])
        add.shards = ["shared", root + pick(["1", "2", "3"])]
        add.hasUnreachableBlocks = pick([true, false, false, false])
        if add.hasUnreachableBlocks {
            add.shards.append(root + pick(["-extra1", "-extra2"]))
            extraShards[root, default: []].insert(add.shards[2])
        }
        let before = cluster.state.root(Names.cid(root))
        let replicas = before.map(replicaCount) ?? 0
        let mayReplace = mayReplace(root, caller)
        cluster.add(add)
        adders[root, default: []].append(caller)
        guard let old = before?.options else { return }
        readdCount += 1
        let pin = try cluster.record(root)
        #expect(end(pin.options) >= end(old))
        if add.lifetime == nil { #expect(pin.options.expireAt == nil) }
        #expect(replicaCount(pin) >= min(replicas, rank(pin.options.policy.replicationMax)))
        #expect(rank(pin.options.policy.replicationMin) >= rank(add.min ?? 1))
        if mayReplace {
            expect(pin.options, is: old, with: add)
        } else {
            expect(pin.options, onlyAddsTo: old)
        }
    }

    private mutating func update(_ root: String, by caller: PinCaller) throws {
        var change = PinChange()
        (change.replicationMin, change.replicationMax) = factors()
        change.name = pick([nil, nil, nil, "", "z"])
        change.allocations = pick([nil, nil, nil, [], [Names.peer("c")]])
        change.expiry = pick([nil, nil, .never, .at(cluster.state.logTime)])
        change.removedMetadataKeys = pick([[], [], ["k"], ["token"]])
        let command = Command.updatePin(Names.cid(root), change, by: caller)
        #expect(try Command(decoding: command.encoded) == command)
        let before = cluster.state.root(Names.cid(root))
        let outcome = cluster.run(command)
        guard outcome == .done, let old = before?.options else {
            #expect(cluster.state.root(Names.cid(root)) == before)
            return
        }
        let new = try cluster.record(root).options
        #expect(new.name == (change.name ?? old.name))
        if !caller.isAdmin { #expect(end(new) >= end(old)) }
        if !mayReplace(root, caller) { expect(new, onlyAddsTo: old) }
    }

    private func expect(_ new: UploadOptions, is old: UploadOptions, with add: TestAdd) {
        let name = add.name.isEmpty ? old.name : add.name
        let metadata = old.metadata.dictionary.merging(add.metadata) { $1 }
        let allowed = add.allowed.isEmpty ? old.policy.userAllocations : add.allowed.map(Names.peer)
        #expect(new.name == name && new.metadata.dictionary == metadata)
        #expect(new.policy.userAllocations == allowed)
        let lowestMax = rank(add.max ?? old.policy.replicationMax)
        let lowestMin = min(lowestMax, rank(add.min ?? old.policy.replicationMin))
        #expect(
            rank(new.policy.replicationMin) == lowestMin || add.min == new.policy.replicationMin)
        #expect(rank(new.policy.replicationMax) == max(lowestMax, rank(add.min ?? 1)))
    }

    private func expect(_ new: UploadOptions, onlyAddsTo old: UploadOptions) {
        #expect(new.name == old.name && new.metadata == old.metadata)
        #expect(new.policy.userAllocations == old.policy.userAllocations)
        #expect(rank(new.policy.replicationMin) >= rank(old.policy.replicationMin))
        #expect(rank(new.policy.replicationMax) >= rank(old.policy.replicationMax))
        #expect(new.policy.isEverywhere || !old.policy.isEverywhere)
    }

    private mutating func checkSavedRows() throws {
        for change in cluster.state.drainChanges() {
            switch change {
            case .upsert(let row): savedRows[[row.table.rawValue] + row.key] = row
            case .delete(let table, let key): savedRows[[table.rawValue] + key] = nil
            }
        }
        let restored = try PinsetState(rows: savedRows.values)
        #expect(restored.digest() == cluster.state.digest())
        #expect(restored.roots == cluster.state.roots)
        #expect(restored.manifests == cluster.state.manifests)
        #expect(
            restored.versions(named: nil, owner: nil)
                == cluster.state.versions(named: nil, owner: nil))
    }

    private func mayReplace(_ root: String, _ caller: PinCaller) -> Bool {
        caller.isAdmin || (adders[root] ?? []).allSatisfy { $0 == caller }
    }

    /// The number of complete replicas in the best layout.
    private func replicaCount(_ pin: RootRecord) -> Int {
        pin.uploads.compactMap { cluster.state.shards(ofUpload: $0).map(\.copies.count).min() }
            .max() ?? 0
    }

    private func rank(_ factor: Int) -> Int { factor < 0 ? cluster.state.members.count : factor }

    private func end(_ options: UploadOptions) -> UInt64 {
        options.expireAt?.millisecondsSinceEpoch ?? .max
    }

    private mutating func factors() -> (Int?, Int?) {
        pick([(nil, nil), (nil, nil), (1, 1), (2, 2), (3, 3), (1, 3), (2, nil), (nil, 2), (-1, -1)])
    }

    private mutating func pick<Value>(_ values: [Value]) -> Value {
        values[Int.random(in: values.indices, using: &random)]
    }
}
