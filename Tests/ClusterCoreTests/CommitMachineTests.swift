import ClusterCore
import Multiformats
import Pinset
import ShardPlanner
import Testing

struct CommitMachineTests {
    /// Applies a machine's commands to a state with one peer, and ignores its other actions.
    private struct Upload {
        let id = UploadID.random()
        var state = PinsetState()
        var machine: CommitMachine

        init(expectedByteCount: Int? = nil, quotaByteCount: Int? = nil) throws {
            let peer = try PeerID("12D3KooWPJgAADPQ4ZqAcmGwdu2RVLbhSV1JvhewHj7grqdrY9ia")
            let options = UploadOptions(
                name: "", policy: try AllocationPolicy(), shardLimitByteCount: 10 << 20,
                coordinator: peer, metadata: PinMetadata([PinMetadata.ownerKey: "token"]),
                expectedByteCount: expectedByteCount)
            var plan = CommitMachine.Plan(upload: id, options: options)
            plan.quotaByteCount = quotaByteCount
            machine = CommitMachine(plan)
            let storage = StorageID(high: 0, low: 1)
            apply(
                .joinPeer(
                    PeerJoin(peer: peer, name: "a", storageID: storage, capacityByteCount: 1 << 30))
            )
            apply(.setPeerStatus(peer, .up))
            try run(.open)
        }

        @discardableResult
        mutating func run(_ event: CommitMachine.Event) throws -> [CommitMachine.Action] {
            let actions = try machine.step(event, in: state, at: .zero)
            for case .perform(let command) in actions { apply(command) }
            return try machine.isBusy ? actions + run(.done) : actions
        }

        private mutating func apply(_ command: Command) {
            let index = state.appliedIndex.rawValue + 1
            let request = RequestID(proposerIndex: state.appliedIndex, high: 0, low: index)
            let (outcome, _) = state.apply(
                command, requestID: request, logTime: .zero, logIndex: LogIndex(rawValue: index))
            #expect(outcome.refusal == nil)
        }
    }

    private let begin = CommitMachine.Event.beginShard(storedByteCount: 0, isReplay: false)

    @Test func aReservationIsBoundedByTheLengthAndTheQuota() throws {
        var reserved: [Int?] = []
        for var upload in try [
            Upload(), Upload(expectedByteCount: 100), Upload(quotaByteCount: 1 << 20),
        ] {
            try upload.run(begin)
            reserved.append(upload.state.reservation(upload.id, number: 0)?.byteCount)
        }
        #expect(reserved == [11_534_336, 65_636, 69_632])
    }

    @Test func aThirdDeliveryWaitsForTheFirst() throws {
        var upload = try Upload()
        let shard = try CID("bafkqaaa")
        var actions: [CommitMachine.Action] = []
        for _ in 0..<3 {
            try upload.run(begin)
            actions = try upload.run(.closeShard(shard))
        }
        let expected: [CommitMachine.Action] = [
            .closeFile(number: 2, shard: shard), .awaitDelivery(number: 0), .deliver(number: 2),
        ]
        #expect(actions == expected)
    }

    @Test func aResumedUploadRewritesAnUnacknowledgedShardInItsReservation() throws {
        var upload = try Upload()
        try upload.run(begin)
        upload.machine = CommitMachine(upload.machine.plan)
        let actions = try upload.run(begin)
        #expect(actions == [.startWriter(number: 0, .replace)])
    }

    @Test func aCommitSucceedsOnlyWithItsRootRecord() throws {
        var upload = try Upload()
        let root = try CID("bafkqaaa")
        let content = CommitMachine.Content(root: root, contentByteCount: 0, storedByteCount: 0)
        #expect(try upload.run(.commit(content)).last == .requireRecord(root))
    }

    @Test func aJournaledShardMustBeInTheState() throws {
        var upload = try Upload()
        #expect(throws: CommitError.notReserved(shard: 0)) {
            try upload.run(.beginShard(storedByteCount: 0, isReplay: true))
        }
    }
}
