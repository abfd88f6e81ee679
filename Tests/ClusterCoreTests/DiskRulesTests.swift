import Glibc
import Multiformats
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage
import Testing

@testable import ClusterCore

struct DiskRulesTests {
    private let cluster: ClusterOfDisks
    private let disk: PeerID
    private let attachment: DiskAttachment

    init() throws {
        cluster = try ClusterOfDisks(diskCounts: [2, 1])
        disk = cluster.disks[0][0]
        attachment = try #require(cluster.state.peer(disk)?.disk)
    }

    private func fault(given reports: DiskRules.Report...) -> DiskFailure.Kind? {
        DiskRules.fault(of: disk, attachment, given: reports, attachedPaths: ["/d0", "/d1"])?.kind
    }

    private func label(owner: Int, epoch: UInt64, id: PeerID? = nil) -> DiskLabel {
        DiskLabel(
            id: id ?? disk, storageID: .random(), cluster: "c", owner: cluster.peers[owner],
            epoch: epoch, isAttached: true)
    }

    @Test(arguments: [(EMFILE, true), (ENFILE, true), (ENOMEM, true), (EIO, false)])
    func aShortageOfTheProcessIsNoFaultOfTheDisk(code: Int32, isReopened: Bool) {
        let failure = DiskRules.failure(after: IOError("open", "/mnt/d1/disk.id", .system(code)))
        #expect(failure.kind == (isReopened ? .starting : .errors))
    }

    @Test func theFaultFollowsTheDiskAndNotItsPath() {
        let (path, hung) = (attachment.path, DiskRules.Report.Status.failed(DiskFailure(.hung)))
        let other = DiskRules.Report(path: path, status: .online, disk: cluster.disks[0][1])
        #expect(fault() == .missing)
        #expect(fault(given: DiskRules.Report(path: path)) == .starting)
        #expect(fault(given: DiskRules.Report(path: path, status: hung)) == .hung)
        #expect(fault(given: other) == .foreign)
        #expect(
            fault(given: other, DiskRules.Report(path: "/b", status: hung, disk: disk)) == .hung)
        #expect(
            fault(given: other, DiskRules.Report(path: "/b", status: .online, disk: disk)) == nil)
    }

    @Test func aDiskIsReplacedOnlyIfItsSuccessorWorksAndNoOtherPathMayHaveIt() throws {
        func isReplaced(given reports: DiskRules.Report...) -> Bool {
            DiskRules.fault(of: disk, attachment, given: reports, attachedPaths: ["/d0", "/d1"])
                == .replaced
        }
        let (new, missing) = (try ClusterOfDisks.id(99), DiskRules.unlabelled)
        let successor = DiskRules.Report(path: "/d0", status: .online, disk: new)
        #expect(isReplaced(given: successor))
        #expect(isReplaced(given: successor, .init(path: "/d1", status: .failed(missing))))
        #expect(!isReplaced(given: .init(path: "/d0", status: .opening, disk: new)))
        #expect(!isReplaced(given: .init(path: "/d0", status: .failed(missing), disk: new)))
        #expect(!isReplaced(given: successor, .init(path: "/d1", status: .opening)))
        #expect(!isReplaced(given: successor, .init(path: "/d2", status: .failed(missing))))
        #expect(!isReplaced(given: successor, .init(path: "/d2", status: .online, disk: disk)))
    }

    @Test func aStateWithDisksCanBeLoadedAgain() throws {
        var rows: [StateRow] = []
        cluster.state.forEachRow { rows.append($0) }
        let loaded = try PinsetState(rows: rows)
        #expect(loaded.failureDomain == .disk && loaded.holders == cluster.state.holders)
    }

    @Test func aLabelMustNameThisClusterAndPeer() {
        let own = label(owner: 0, epoch: 1)
        #expect(DiskRules.failure(of: own, for: cluster.peers[0], in: "c") == nil)
        #expect(DiskRules.failure(of: own, for: cluster.peers[1], in: "c")?.kind == .foreign)
        #expect(DiskRules.failure(of: own, for: cluster.peers[0], in: "d")?.kind == .foreign)
    }

    @Test func aRemovedDiskReturnsOnlyDuringARecovery() throws {
        let removed = label(owner: 0, epoch: 1, id: try ClusterOfDisks.id(200))
        #expect(DiskRules.failure(of: removed, in: cluster.state, isRecovering: false) != nil)
        #expect(DiskRules.failure(of: removed, in: cluster.state, isRecovering: true) == nil)
    }

    @Test func aMovedDiskNeedsAHigherEpochAndWaitsUntilItIsDown() {
        var cluster = cluster
        func failure(epoch: UInt64) -> DiskFailure.Kind? {
            DiskRules.failure(
                of: label(owner: 1, epoch: epoch), in: cluster.state, isRecovering: false)?.kind
        }
        #expect(failure(epoch: 1) == .foreign && failure(epoch: 2) == .starting)
        cluster.apply(.disk(.setFault(disk, by: cluster.peers[0], DiskFailure(.missing))))
        #expect(failure(epoch: 1) == .foreign && failure(epoch: 2) == nil)
    }
}
