import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

extension TestCluster {
    /// Peers with room for many shards, each in a zone of its own.
    init(joining names: [String]) {
        self.init()
        join(names, capacity: 10_000)
    }

    /// Peers with room for many shards, in the zones given.
    init(zones: KeyValuePairs<String, String?>) {
        self.init()
        for (name, zone) in zones {
            run(.joinPeer(Names.join(name, zone: zone, capacity: 10_000)))
        }
    }

    mutating func goDown(_ name: String) {
        run(.setPeerStatus(Names.peer(name), .down(since: state.logTime)))
    }

    /// Commits an upload of shards that are on the holders named, the most copies wanted unless
    /// `max` is more.
    mutating func pin(
        _ root: String, _ shards: [String], on holders: [String], max: Int? = nil
    ) {
        let options = Self.options(root, copies: holders.count, max: max)
        pin(root, shards, on: holders, under: options.policy)
    }

    mutating func pin(
        _ root: String, _ shards: [String], on holders: [String], under policy: AllocationPolicy
    ) {
        fill(root, shards, on: holders, under: policy)
        expectDone(.commitUpload(Names.upload(root), Self.commit(root, shards)))
    }

    /// Commits an upload of one shard that is to be on every peer.
    mutating func pinEverywhere(_ root: String, _ shard: String) {
        let policy = Self.options(root, copies: AllocationPolicy.everywhere).policy
        pin(root, [shard], on: state.members.map(\.name), under: policy)
    }

    /// Opens an upload, named like its root, and seals shards on the holders named.
    mutating func fill(_ root: String, _ shards: [String], on holders: [String]) {
        let options = Self.options(root, copies: holders.count)
        fill(root, shards, on: holders, under: options.policy)
    }

    private mutating func fill(
        _ root: String, _ shards: [String], on holders: [String], under policy: AllocationPolicy
    ) {
        var options = Self.options(root)
        options.policy = policy
        expectDone(.openUpload(Names.upload(root), options))
        let others = state.members.filter { !holders.contains($0.name) }.map(\.peer)
        for (number, name) in shards.enumerated() {
            expectDone(.reserveShard(Names.upload(root), number: number, byteCount: 100))
            if !others.isEmpty {
                expectDone(
                    .reallocateShard(Names.upload(root), number: number, excluding: others))
            }
            let shard = Self.shard(name)
            let proofs = receipts(holders.map(Names.peer), of: shard)
            expectDone(.sealShard(Names.upload(root), number: number, shard, receipts: proofs))
        }
    }

    /// Makes another copy as `Repairer` does.
    mutating func repair(_ shard: String, on target: String) {
        reserve(shard, on: target)
        seal(shard, on: target)
        expectDone(.abortUpload(Names.upload("copy of \(shard)"), reason: "the copy is made"))
    }

    mutating func reserve(_ shard: String, on target: String) {
        let name = "copy of \(shard)"
        var options = Self.options(name, allowed: [target])
        options.shardLimitByteCount = nil
        expectDone(.openUpload(Names.upload(name), options))
        expectDone(
            .reserveShard(
                Names.upload(name), number: 0, byteCount: Self.shard(shard).fileByteCount))
    }

    @discardableResult
    mutating func seal(_ shard: String, on target: String) -> Outcome {
        let description = Self.shard(shard)
        let proofs = receipts([Names.peer(target)], of: description)
        return expectDone(
            .sealShard(Names.upload("copy of \(shard)"), number: 0, description, receipts: proofs))
    }

    /// Runs a command that a test builds on, so that it does not pass for want of it.
    @discardableResult
    private mutating func expectDone(_ command: Command) -> Outcome {
        let outcome = run(command)
        if let refusal = outcome.refusal { Issue.record("\(command) is refused: \(refusal)") }
        return outcome
    }

    func holders(of shard: String) -> [String] {
        (state.shard(Names.cid(shard))?.copies ?? []).compactMap { state.peer($0.peer)?.name }
    }

    /// The shards each member is to copy, of those named; members without any are left out.
    func namesToCopy(
        _ shards: [String], lost: [String] = []
    ) -> [String: [String]] {
        var names: [String: [String]] = [:]
        for member in state.members {
            let found = state.shardsToCopy(
                from: member.peer, lost: Set(lost.map(Names.peer)), limit: 100)
            guard !found.isEmpty else { continue }
            names[member.name] = shards.filter { name in
                found.contains { $0.description.cid == Names.cid(name) }
            }
        }
        return names
    }

    /// Members that see to a shard after others, and how many come before them.
    func placesInLine(for shard: String) -> [String: Int] {
        var places: [String: Int] = [:]
        for member in state.members {
            places[member.name] =
                state.shardsLeftToOthers(by: member.peer, lost: [])[Names.cid(shard)]
        }
        return places
    }

    func namesForAnotherCopy(of shard: String, lost: [String] = []) -> [String]? {
        state.shard(Names.cid(shard)).map { record in
            state.peersForAnotherCopy(of: record, lost: Set(lost.map(Names.peer))).compactMap {
                state.peer($0)?.name
            }
        }
    }
}

extension Outcome {
    /// The outcome of a seal for a shard that was there before.
    static func sealed(holders: [String], surplus: [String]) -> Outcome {
        .sealed(
            SealedShard(
                holders: holders.map(Names.peer), alreadyHeld: true,
                surplus: surplus.map(Names.peer)))
    }
}
