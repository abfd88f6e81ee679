import IngestAPI
import Multiformats
import ShardPlanner
import Testing

@testable import IngestServer
@testable import Pinset

/// What `health` reports to fit with the code 4+2.
struct CapacityHealthTests {
    /// Each server is given as the sizes of its disks in GiB.
    private func state(of servers: [[Int]]) throws -> PinsetState {
        var state = try PinsetState(previewing: [])
        func newID(_ number: Int) throws -> PeerID {
            try PeerID(publicKey: Array(repeating: UInt8(number), count: 32))
        }
        for (number, sizes) in servers.enumerated() {
            let member = PeerJoin(
                peer: try newID(number), name: "p\(number)", storageID: .random(),
                capacityByteCount: 0)
            let disks = try sizes.enumerated().map { index, size in
                DiskJoin(
                    disk: try newID(16 * (number + 1) + index), owner: member.peer,
                    storageID: .random(), path: "/d\(index)", epoch: 1,
                    capacityByteCount: size << 30)
            }
            state.assume(disks, of: member, declaring: .disk)
        }
        return state
    }

    private func fail(_ disk: PeerRecord, in state: inout PinsetState) throws {
        state.logTime = LogTime(millisecondsSinceEpoch: state.logTime.millisecondsSinceEpoch + 1)
        _ = try state.perform(
            DiskCommand.setFault(disk.peer, by: disk.owner, DiskFailure(.missing)))
    }

    private func observations(of state: PinsetState) throws -> HealthObservations {
        var observed = HealthObservations(observer: state.members[0].peer, in: state)
        let code = try ErasureScheme(dataCount: 4, parityCount: 2)
        observed.observeCapacity(
            CapacityOutlook(state), for: try AllocationPolicy(.erasure(code, minimumFragments: 5)),
            shardByteCount: 4 << 20, refusesWeaker: true)
        return observed
    }

    private func capacity(of state: PinsetState) throws -> CapacityDocument {
        try #require(try observations(of: state).capacity)
    }

    @Test(arguments: [
        [[1, 1], [2, 2, 2], [2, 2, 2, 2]], [[1, 1, 1], [4, 4, 4, 4], [4, 4, 4, 4]],
        [[1, 4, 4, 4, 4, 4]],
    ])
    func noSequenceOfFailuresRaisesWhatFits(servers: [[Int]]) throws {
        let healthy = try state(of: servers)
        for first in healthy.holders.indices {
            var state = healthy
            var before = try capacity(of: state)
            for disk in healthy.holders[first...].prefix(3) {
                try fail(disk, in: &state)
                let after = try capacity(of: state)
                // Two estimates of the same capacity can differ by a shard.
                #expect(after.protectedBytes <= before.protectedBytes + 8 << 20, "\(disk.name)")
                #expect(after.bytesIfEmpty <= before.bytesIfEmpty + 8 << 20, "\(disk.name)")
                before = after
            }
        }
    }

    @Test func whatFitsOnlyBecauseOfAFailureIsStillAccepted() throws {
        var state = try state(of: [[1, 1], [2, 2, 2], [2, 2, 2, 2]])
        let before = try capacity(of: state)
        try fail(state.holders[0], in: &state)
        let after = try capacity(of: state)
        #expect(after.protectedBytes == before.protectedBytes)
        #expect(after.totalBytes > 2 * before.protectedBytes && after.refusedBytes == nil)
        #expect(after.tiers[0].toleratedFailures.hosts == 0)
        #expect(after.warning(forByteCount: after.protectedBytes + 1) == nil)
    }

    @Test func aFailedDiskIsNotFree() throws {
        var state = try state(of: [[1, 2, 4]])
        try fail(state.holders[1], in: &state)
        let peer = PeerDocument(state.members[0], nil, members: state.members, in: state)
        #expect(peer.storage?.freeBytes == 5 << 30 && peer.storage?.capacityBytes == 7 << 30)
    }

    @Test func aRebalanceIsNamedOnlyIfMoreWouldFitAndAllDisksAreUp() throws {
        var observed = try observations(of: state(of: [[1, 1], [1, 1], [1, 1]]))
        #expect(HealthModel(observed).report.notes.isEmpty)
        observed.capacity?.bytesAfterRebalance = 5 << 30
        let notes = HealthModel(observed).report.notes
        #expect(notes.count == 1 && notes[0].contains("5 GiB") && notes[0].contains("rebalance`"))
        observed.attachedDisks[0].disk?.fault = DiskFailure(.missing)
        #expect(HealthModel(observed).report.notes.isEmpty)
    }
}
