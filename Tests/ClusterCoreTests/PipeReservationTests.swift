import ClusterCore
import Pinset
import ShardPlanner
import Testing

/// Concurrent uploads share three disks of 40 MiB, which hold 80 MiB with 2+1.
struct PipeReservationTests {
    private static let blockByteCount = 256 << 10
    private let begin = CommitMachine.Event.beginShard(
        storedByteCount: 0, isReplay: false, blockByteCount: blockByteCount)
    private var cluster: ClusterOfDisks

    init() throws {
        cluster = try ClusterOfDisks(diskCounts: [3])
        cluster.apply(.activateVersion(ClusterVersion.newest, members: cluster.peers))
        for disk in cluster.disks[0] { cluster.apply(.setCapacity(disk, byteCount: 40 << 20)) }
    }

    private mutating func open(expectedByteCount: Int? = nil) throws -> CommitMachine {
        var options = UploadOptions(
            name: "", policy: try AllocationPolicy(.erasure(ErasureScheme(parsing: "2+1"))),
            shardLimitByteCount: 8 << 20, coordinator: cluster.peers[0],
            expectedByteCount: expectedByteCount)
        options.request = ClaimRequest()
        options.request?.setsShardLimit = false
        var machine = CommitMachine(CommitMachine.Plan(upload: .random(), options: options))
        try #require(try run(.open, &machine) == nil)
        return machine
    }

    /// - Parameter seen: The state that the request is decided in; by default the current one.
    private mutating func run(
        _ event: CommitMachine.Event, _ machine: inout CommitMachine,
        seeing seen: PinsetState? = nil
    ) throws -> Refusal? {
        let actions = try machine.step(event, in: seen ?? cluster.state, at: .zero)
        for case .perform(let command) in actions {
            if let refusal = cluster.apply(command) { return refusal }
        }
        return machine.isBusy ? try run(.done, &machine) : nil
    }

    @Test mutating func pipesThatBeginTogetherReserveLittleMoreThanTheirFirstBlocks() throws {
        let empty = cluster.state
        for _ in 0..<16 {
            var pipe = try open()
            #expect(try run(begin, &pipe, seeing: empty) == nil)
            #expect(pipe.openShard?.reservedByteCount ?? .max < 2 * Self.blockByteCount)
        }
    }

    @Test mutating func aShardThatHasLostARaceForSpaceBeginsWithOneBlock() throws {
        var upload = try open(expectedByteCount: 20 << 20)
        let before = cluster.state
        for disk in cluster.disks[0] { cluster.apply(.setCapacity(disk, byteCount: 1 << 20)) }
        #expect(try run(begin, &upload, seeing: before)?.isForLackOfSpace == true)
        #expect(try run(.beginSmallestShard(blockByteCount: Self.blockByteCount), &upload) == nil)
        #expect(upload.openShard?.reservedByteCount ?? 0 > Self.blockByteCount)
    }
}
