import IngestAPI
import Multiformats
import PeerRuntime
import Testing

@testable import IngestServer
@testable import Pinset

/// Five peers on five hosts, of which the first three vote.
struct HealthRemedyTests {
    private let ids: [PeerID]
    private let members: [PeerRecord]

    init() throws {
        ids = try [UInt8](0..<5).map { try PeerID(publicKey: Array(repeating: $0, count: 32)) }
        members = ids.enumerated().map { number, id in
            PeerRecord(
                PeerJoin(
                    peer: id, name: "p\(number)", addresses: ["host\(number):9096"],
                    storageID: .random(), capacityByteCount: 1000))
        }
    }

    private func assess(_ change: (inout HealthObservations) -> Void) -> HealthReport {
        var observed = HealthObservations(observer: ids[0], members: members)
        change(&observed)
        return HealthModel(observed).report
    }

    @Test func aDeadVoterUsesUpTheToleranceAndIsTheReasonForTooFewVoters() throws {
        let issues = assess {
            $0.voters = .known([ids[0]: true, ids[1]: true, ids[2]: false])
            $0.members[2].status = .down(since: .zero)
        }.issues
        let shortage = try #require(issues.first { $0.code == "too_few_voters" })
        #expect(shortage.message.hasSuffix("tolerates 0 more voter failures"))
        #expect(shortage.remedy.contains("p2") && !shortage.remedy.contains("p3"))
        let down = try #require(issues.first { $0.code == "peer_down" })
        #expect(down.remedy.contains("peers drain"))
    }

    @Test func aFullClusterNamesTheSpaceOfRemovedPins() throws {
        var census = ShardCensus()
        (census.total, census.underReplicated) = (1, 1)
        let cid = try CID("bafkqaaa")
        let issues = assess {
            $0.roots.unhealthy = [.init(cid: cid, name: "", shards: census)]
            $0.members[1].copiesByteCount = 950
            $0.placementFailure = .init(text: "no space")
            $0.removedByteCount = 114 << 20
        }.issues
        #expect(issues.map(\.code) == ["under_replicated", "nearly_full", "no_capacity"])
        for issue in issues {
            #expect(issue.remedy.contains("114 MiB") && issue.remedy.contains("pin rm --now"))
        }
    }

    @Test func aPendingRecoveryIsANoteUnlessDataIsMissing() {
        let pending = assess { $0.disk.recovery = RecoveryStatus(missing: []) }
        #expect(pending.issues.isEmpty)
        #expect(pending.notes.contains { $0.contains("recovery finish") })
        let status = RecoveryStatus(missing: [
            .init(name: "set@2", root: "root"), .init(name: "s3 of set", root: nil),
        ])
        let issues = assess { $0.disk.recovery = status }.issues
        #expect(issues.map(\.code) == ["unrecovered_data"])
        #expect(issues.first?.roots.map(\.name) == ["set@2"])
        #expect(issues.first?.drafts == ["s3 of set"])
    }

    @Test(arguments: [false, true])
    func aTeamLearnsThatAnOutageIsPlanned(isPlanned: Bool) {
        var observed = HealthObservations(observer: ids[0], members: members)
        observed.hasQuorum = false
        observed.members[2].status = .down(since: .zero)
        observed.members[2].maintenanceEnd = isPlanned ? .zero : nil
        let remedy = RestrictedHealth(observed, visible: .init()).report.issues.first?.remedy
        let outage = isPlanned ? "is offline for maintenance" : "is offline"
        #expect(remedy?.hasSuffix(outage) == true)
    }

    @Test func unknownFilesAreNeverCalledDispensable() {
        let notes = assess { $0.disk.unknownShardCount = 1 }.notes
        #expect(notes.count == 1 && notes[0].contains("only copy") && !notes[0].contains("delete"))
    }

    @Test func disksThatCannotSaveRootRecordsAreReported() {
        #expect(assess { $0.disk.recordErrorsByPath = [:] }.issues.isEmpty)
        let report = assess { $0.disk.recordErrorsByPath = ["/d1": "full", "/d2": "denied"] }
        #expect(report.issues.map(\.code) == ["root_records_missing"])
        #expect(report.issues.first?.message.contains("on 2 disks (full)") == true)
    }

    @Test func theDisksOfOtherPeersAreReported() {
        let report = assess {
            $0.disk = DiskStatus(unknownShardCount: 2)
            $0.probes[ids[1]] = .reachable(
                clockOffsetMilliseconds: 0,
                disk: DiskStatus(missingRecordCount: 3, recordError: "disk full"))
        }
        #expect(report.issues.map(\.code) == ["root_records_missing"])
        #expect(report.issues.first?.peers == [ids[1].description])
        #expect(report.issues.first?.message.contains("3 root records (disk full)") == true)
        #expect(report.notes.count == 1 && report.notes[0].contains("2 shard files"))
    }
}
