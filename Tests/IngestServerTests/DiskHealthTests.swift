import IngestAPI
import Multiformats
import PeerRuntime
import Testing

@testable import IngestServer
@testable import Pinset

/// Servers p0, p1 and p2, each with the disks /mnt/d0, /mnt/d1 and /mnt/d2, as p0 observes them.
struct DiskHealthTests {
    private let healthy: HealthObservations

    init() throws {
        func record(_ number: Int, _ name: String, capacity: Int) throws -> PeerRecord {
            let id = try PeerID(publicKey: Array(repeating: UInt8(number), count: 32))
            return PeerRecord(
                PeerJoin(peer: id, name: name, storageID: .random(), capacityByteCount: capacity))
        }
        var members = try (0..<3).map { try record($0, "p\($0)", capacity: 0) }
        for index in members.indices { members[index].storesShards = false }
        var observed = HealthObservations(observer: members[0].peer, members: members)
        observed.failureDomain = .disk
        observed.attachedDisks = try (0..<9).map { number in
            let (owner, path) = (members[number / 3], "/mnt/d\(number % 3)")
            var disk = try record(10 + number, "\(owner.name):\(path)", capacity: 1000)
            disk.disk = DiskAttachment(owner: owner.peer, path: path, epoch: 1)
            return disk
        }
        healthy = observed
    }

    private func assess(_ change: (inout HealthObservations) -> Void) -> HealthReport {
        var observed = healthy
        change(&observed)
        return HealthModel(observed).report
    }

    @Test func aDataDirectoryWithoutShardsIsNotFull() {
        let report = assess { _ in }
        #expect(report.issues.isEmpty && report.notes.isEmpty)
        #expect(report.disks == ["up": 9, "draining": 0, "failed": 0, "down": 0])
    }

    @Test func aDataDirectoryThatOnlyKeepsItsFilesIsANote() {
        let report = assess { ($0.members[0].storesShards, $0.members[0].copyCount) = (true, 3) }
        #expect(report.issues.isEmpty && report.notes.first?.contains("still has 3 files") == true)
    }

    @Test(arguments: DiskFailure.Kind.allCases)
    func aFailedDiskIsNamedWithItsPeerAndPath(kind: DiskFailure.Kind) throws {
        let report = assess {
            $0.attachedDisks[4].disk?.fault = DiskFailure(kind)
            $0.attachedDisks[4].capacityByteCount = 0
        }
        let issue = try #require(report.issues.first)
        #expect(report.health == "degraded" && report.issues.map(\.code) == ["disk_failed"])
        #expect(issue.message.hasPrefix("disk /mnt/d1 of server p1 "))
        #expect(issue.peers == [healthy.members[1].peer.description])
        #expect(issue.disks == [.init(id: "\(healthy.attachedDisks[4].peer)", path: "/mnt/d1")])
        #expect(issue.remedy.contains("disks drain p1:/mnt/d1") == (kind != .starting))
    }

    @Test func anUnreachableServerIsOneIssueAndItsDisksAreOffline() {
        var observed = healthy
        observed.probes[observed.members[2].peer] = .unreachable(cause: "timed out")
        observed.attachedDisks[8].disk?.fault = DiskFailure(.hung)
        let report = HealthModel(observed).report
        #expect(report.issues.map(\.code) == ["peer_unreachable"] && report.disks?["down"] == 3)
        #expect(observed.offline.count == 1 && observed.offlineHolders.count == 4)
    }

    @Test func repairThatWaitsForAServerNamesIt() throws {
        var census = ShardCensus()
        (census.underReplicated, census.misplaced) = (1, 1)
        let root = try CID("bafkqaaa")
        let report = assess {
            $0.members[2].status = .down(since: .zero)
            $0.roots.shards = census
            $0.roots.unhealthy = [.init(cid: root, name: "photos", shards: census)]
        }
        #expect(report.issues.count { $0.remedy.hasPrefix("start p2 ") } == 2)
    }

    @Test(arguments: [true, false])
    func aLostServerComesBeforeItsSymptomsAndAdoptionIsTheNextStep(canDrain: Bool) throws {
        var census = ShardCensus()
        (census.total, census.underReplicated) = (5, 5)
        let root = try CID("bafkqaaa")
        let summary = try #require(
            assess {
                $0.members[2].status = .down(since: .zero)
                $0.canDrainOffline = canDrain
                $0.roots.shards = census
                $0.roots.toleratedFailures = FailureTolerance(hosts: 0, zones: 0, disks: 0)
                $0.roots.unhealthy = [.init(cid: root, name: "photos", shards: census)]
                $0.drafts.unhealthy = [
                    (".attributes of photos", census), (".table-import-1 of my logs", census),
                ]
            }.summary)
        let cause = try #require(summary.causes.first)
        #expect(summary.causes.count == 1 && cause.message == "server p2 is down")
        #expect(cause.effects == ["5 shards under-replicated in my logs and photos"])
        #expect(summary.data.isCritical && summary.data.message.contains("no further failure"))
        #expect(summary.uploads == .init("accepted"))
        #expect(cause.command?.contains("--adopt") == true)
        #expect(cause.advice.contains("peers drain p2") == canDrain)
    }

    @Test func theAdviceForAFailedDiskFollowsItsDrain() {
        func command(_ change: (inout HealthObservations) -> Void) -> String? {
            assess {
                $0.attachedDisks[4].disk?.fault = DiskFailure(.missing)
                change(&$0)
            }.summary?.causes.first?.command
        }
        #expect(command { _ in } == "ingest-cli disks drain p1:/mnt/d1 --wait 48h")
        #expect(command { $0.canDrainOffline = false }?.hasPrefix("ingestd disks add") == true)
        #expect(
            command { $0.drained = [$0.attachedDisks[4].peer] } == "ingest-cli disks rm p1:/mnt/d1")
        let id = healthy.attachedDisks[4].peer
        #expect(command { $0.irreplaceable = [id] } == nil)
        #expect(
            command { $0.attachedDisks[4].name = "p1:/a; b" }
                == "ingest-cli disks drain \(id) --wait 48h")
    }

    @Test func aReplacedDiskNeedsTheOperatorOnlyIfRepairCannotFinish() {
        func cause(_ change: (inout HealthObservations) -> Void) -> HealthSummary.Cause? {
            assess {
                $0.attachedDisks[4].disk?.fault = .replaced
                change(&$0)
            }.summary?.causes.first
        }
        let id = healthy.attachedDisks[4].peer
        #expect(cause { _ in }?.advice.hasPrefix("wait") == true && cause { _ in }?.command == nil)
        #expect(cause { $0.canDrainOffline = false }?.command?.contains("disks add") == true)
        #expect(cause { $0.irreplaceable = [id] }?.advice.hasPrefix("mount the old disk") == true)
    }

    @Test(arguments: [true, false])
    func rejectedUploadsFollowFromAnOutageUnlessSpaceIsShort(lacksSpace: Bool) {
        let summary = assess {
            $0.members[2].status = .down(since: .zero)
            $0.placementFailure = .init(text: "too few", lacksSpace: lacksSpace)
        }.summary
        #expect(summary?.causes.map(\.code) == ["peer_down"] + (lacksSpace ? ["no_capacity"] : []))
        #expect(summary?.uploads == .init("rejected", isCritical: true))
    }

    @Test func aDrainThatLacksSpaceIsReportedWhileItStillMoves() {
        let cause = assess {
            for index in 0..<3 {
                ($0.attachedDisks[index].isDraining, $0.attachedDisks[index].copyCount) = (true, 1)
            }
            $0.drainShortfallByteCount = 3 << 20
        }.summary?.causes.first
        #expect(cause?.message.hasPrefix("the drain of p0 cannot finish") == true)
        #expect(cause?.command == "ingest-cli peers undrain p0")
    }

    @Test func fullDisksAreGroupedByPeer() {
        let report = assess {
            for index in [0, 1, 3, 4, 5] { $0.attachedDisks[index].copiesByteCount = 950 }
        }
        let messages = report.issues.map(\.message).sorted()
        #expect(
            messages.count == 2 && messages[0].hasPrefix("disks /mnt/d0, /mnt/d1 of server p0 "))
        #expect(messages.last?.hasPrefix("server p1 ") == true)
    }

    @Test(arguments: [(1, "disks"), (3, "peers")])
    func aStalledDrainIsOneIssue(count: Int, command: String) {
        let report = assess {
            for index in 0..<count {
                $0.attachedDisks[index].isDraining = true
                let disk = $0.attachedDisks[index].peer
                $0.drainStalls.append(
                    .init(peer: disk, cause: .noTarget, shardCount: 2, roots: [:]))
            }
        }
        #expect(report.issues.map(\.peers) == [[healthy.observer.description]])
        #expect(report.issues.first?.remedy.contains("ingest-cli \(command) undrain") == true)
        #expect(report.issues.first?.disks?.count == count)
    }

    @Test(arguments: [(true, "add space to p0"), (false, "correct peer.host")])
    func aDrainThatWouldWeakenDataSaysWhatItWaitsFor(lacksSpace: Bool, remedy: String) throws {
        let report = assess {
            $0.attachedDisks[0].isDraining = true
            var stall = DrainStall(
                peer: $0.attachedDisks[0].peer, cause: .weaker, shardCount: 2, roots: [:])
            if lacksSpace { stall.awaitedPeers = [$0.attachedDisks[0].owner] }
            $0.drainStalls = [stall]
        }
        let issue = try #require(report.issues.first)
        #expect(issue.remedy.hasPrefix(remedy))
        #expect(issue.remedy.contains("ingest-cli disks rm --accept-weaker"))
    }

    @Test func corruptFilesNameTheirDisk() throws {
        let shard = try CID("bafkqaaa")
        let issue = assess { $0.roots.corrupt[$0.attachedDisks[3].peer] = [shard] }.issues.first
        #expect(issue?.message.hasPrefix("disk p1:/mnt/d0 ") == true)
        #expect(issue?.peers == [healthy.members[1].peer.description])
    }

    @Test func disksOutsideTheStateAreReportedByTheirPeer() {
        var status = DiskStatus()
        status.rejectedPaths = ["/mnt/new": "it has no disk.id"]
        status.sharedFileSystems = [["/mnt/d0", "/mnt/d1"]]
        let report = assess {
            $0.probes[$0.members[1].peer] = .reachable(clockOffsetMilliseconds: 0, disk: status)
        }
        #expect(report.issues.map(\.code) == ["disk_rejected"] && report.notes.count == 1)
        #expect(report.issues.first?.message.hasSuffix("/mnt/new: it has no disk.id") == true)
        #expect(report.notes.allSatisfy { $0.contains("server p1 ") && $0.contains("/mnt/") })
    }

    @Test func disagreementOnTheFailureDomainIsANote() {
        let report = assess {
            ($0.members[0].failureDomain, $0.members[1].failureDomain) = (.disk, .host)
        }
        #expect(report.issues.isEmpty && report.notes.count == 1)
        #expect(report.notes.first?.hasPrefix("cluster.failure-domain is host on p1 ") == true)
    }
}
