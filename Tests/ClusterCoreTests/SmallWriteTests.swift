import ClusterCore
import Multiformats
import Pinset
import ShardPlanner
import Testing

/// The first reservation of an upload with the code 2+1 on three hosts.
struct SmallWriteTests {
    private var state = PinsetState()
    private let peers: [PeerID]

    init() throws {
        peers = try [UInt8](1...3).map { try PeerID(publicKey: Array(repeating: $0, count: 32)) }
        for peer in peers {
            let join = PeerJoin(
                peer: peer, name: "", storageID: .random(), capacityByteCount: 1 << 30)
            try apply(.joinPeer(join))
        }
        try apply(.activateVersion(ClusterVersion.newest, members: peers.sorted()))
    }

    private mutating func apply(_ command: Command) throws {
        let index = state.appliedIndex.rawValue + 1
        let request = RequestID(proposerIndex: state.appliedIndex, high: 0, low: index)
        let (outcome, _) = state.apply(
            command, requestID: request, logTime: .zero, logIndex: LogIndex(rawValue: index))
        if let refusal = outcome.refusal { throw refusal }
    }

    private mutating func run(_ event: CommitMachine.Event, _ machine: inout CommitMachine) throws {
        for case .perform(let command) in try machine.step(event, in: state, at: .zero) {
            try apply(command)
        }
        if machine.isBusy { try run(.done, &machine) }
    }

    private mutating func begin(expecting byteCount: Int?) throws -> CommitMachine {
        let options = UploadOptions(
            name: "", policy: try AllocationPolicy(.erasure(ErasureScheme(parsing: "2+1"))),
            shardLimitByteCount: 10 << 20, coordinator: peers[0], expectedByteCount: byteCount)
        var machine = CommitMachine(.init(upload: .random(), options: options))
        try run(.open, &machine)
        try run(.beginShard(storedByteCount: 0, isReplay: false), &machine)
        return machine
    }

    @Test mutating func allHostsAreReservedWhileTheyAreUp() throws {
        let shard = try begin(expecting: 5).openShard
        #expect(shard?.peers.count == 3 && shard?.reservedByteCount == 65_541)
    }

    @Test(arguments: [5, nil])
    mutating func withAHostDownAShardIsAcceptedUntilItNeedsFragments(byteCount: Int?) throws {
        try apply(.setPeerStatus(peers[2], .down(since: .zero)))
        var machine = try begin(expecting: byteCount)
        #expect(machine.openShard?.peers.sorted() == peers.prefix(2).sorted())
        try run(.grow(fileByteCount: 60_000), &machine)
        #expect(throws: Refusal.self) { try run(.grow(fileByteCount: 70_000), &machine) }
    }
}
