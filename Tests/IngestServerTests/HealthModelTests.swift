import IngestAPI
import Multiformats
import Testing

@testable import IngestServer
@testable import Pinset
@testable import Telemetry

struct HealthModelTests {
    private let ids: [PeerID]
    /// Three voters on three hosts, observed by `p0`.
    private let healthy: HealthObservations

    init() throws {
        let ids = try [UInt8](0..<3).map { try PeerID(publicKey: Array(repeating: $0, count: 32)) }
        let members = ids.enumerated().map { number, id in
            PeerRecord(
                PeerJoin(
                    peer: id, name: "p\(number)", addresses: ["host\(number):9096"],
                    storageID: .random(), capacityByteCount: 1000))
        }
        var observed = HealthObservations(observer: ids[0], members: members)
        for id in ids.dropFirst() { observed.probes[id] = .reachable(clockOffsetMilliseconds: 900) }
        observed.voters = .known([ids[0]: true, ids[1]: true, ids[2]: true])
        self.ids = ids
        healthy = observed
    }

    private func assess(_ change: (inout HealthObservations) -> Void) -> HealthReport {
        var observed = healthy
        change(&observed)
        return HealthModel(observed).report
    }

    @Test func misplacedShardsDegradeTheClusterAndUnavoidableSharingIsANote() throws {
        var census = ShardCensus()
        census.misplaced = 2
        let root = try CID("QmZULkCELmmk5XNfCgTnCyFgAVxBRBXyDHGGMVoLFLiXEN")
        let misplaced = assess {
            $0.roots.shards = census
            $0.roots.unhealthy = [.init(cid: root, name: "photos", shards: census)]
        }
        #expect(misplaced.health == "degraded" && misplaced.issues.map(\.code) == ["misplaced"])
        #expect(misplaced.shards.misplaced == 2)
        let limited = assess {
            ($0.roots.shardsSharingAHost, $0.roots.shardsNeedingEveryZone) = (1, 1)
        }
        #expect(limited.health == "healthy" && limited.notes.count == 2)
    }

    @Test func aDraftWithLostShardsMakesTheClusterUnavailable() throws {
        var census = ShardCensus()
        census.lost = 2
        let report = assess {
            $0.roots.shards = census
            $0.drafts = DraftSurvey(healthyCount: 1, unhealthy: [("s3 of photos", census)])
        }
        let issue = try #require(report.issues.first)
        #expect(report.health == "unavailable" && issue.drafts == ["s3 of photos"])
        #expect(issue.message.hasSuffix(" in 1 draft: s3 of photos"))
        #expect(report.drafts == ["healthy": 1, "degraded": 0, "unavailable": 1])
    }

    @Test func aHealthyClusterHasNothingToReport() {
        let report = assess { _ in }
        #expect(report.health == "healthy")
        #expect(report.issues.isEmpty && report.notes.isEmpty)
    }

    @Test func oneVoterDegradesThreePeersButNotTwo() {
        let three = assess { $0.voters = .known([ids[0]: true]) }
        #expect(three.health == "degraded")
        #expect(three.issues.map(\.code) == ["too_few_voters"])
        let two = assess {
            $0.voters = .known([ids[0]: true])
            $0.members.removeLast()
        }
        #expect(two.health == "healthy")
        #expect(two.notes.count == 1)
    }

    @Test func aVoterMajorityOnOneHostIsAnIssueUnlessThereIsOnlyOneHost() {
        let report = assess { $0.members[1].host = "host0" }
        #expect(report.issues.map(\.code) == ["voters_on_one_host"])
        #expect(report.issues.first?.peers == ids.prefix(2).map(\.description))
        let single = assess { for index in 1...2 { $0.members[index].host = "host0" } }
        #expect(single.health == "healthy")
        #expect(single.notes.count == 1)
    }

    @Test(arguments: [true, false]) func aFailedVoterIsReportedOnce(isDown: Bool) {
        let report = assess {
            $0.voters = .known([ids[0]: true, ids[1]: true, ids[2]: false])
            if isDown { $0.members[2].status = .down(since: .zero) }
        }
        #expect(report.issues.map(\.code) == [isDown ? "peer_down" : "voter_unreachable"])
    }

    @Test func withoutQuorumTheAdviceIsToStartTheMissingPeers() {
        let report = assess {
            $0.hasQuorum = false
            $0.voters = .unknown(cause: "timeout")
            $0.members[0].status = .down(since: .zero)
            for id in ids.dropFirst() { $0.probes[id] = .unreachable(cause: "refused") }
        }
        #expect(report.health == "unavailable")
        #expect(report.issues.map(\.code) == ["no_quorum", "peer_unreachable", "peer_unreachable"])
        for issue in report.issues {
            #expect(issue.remedy.hasPrefix("start") && !issue.remedy.contains("advertise"))
        }
    }

    @Test(arguments: 0..<3, [Int64(432_000_000), -432_000_000])
    func skewIsBlamedOnThePeerWithTheWrongClock(wrong: Int, skew: Int64) {
        let clocks: [Int64] = (0..<3).map { $0 == wrong ? skew : 0 }
        let report = assess {
            for index in 1...2 {
                $0.probes[ids[index]] = .reachable(
                    clockOffsetMilliseconds: clocks[index] - clocks[0])
            }
            $0.clusterTimeOffsetMilliseconds = -clocks[0]
        }
        #expect(report.issues.map(\.peers) == [[ids[wrong].description]])
        let expected = skew > 0 ? "5 days ahead" : "5 days behind"
        #expect(report.issues.first?.message.contains(expected) == true)
    }

    @Test func clusterTimeMayLagButNotLead() {
        let ahead = assess { $0.clusterTimeOffsetMilliseconds = 3_600_000 }
        #expect(ahead.issues.map(\.code) == ["cluster_time_ahead"])
        let idle = assess { $0.clusterTimeOffsetMilliseconds = -3_600_000 }
        #expect(idle.issues.isEmpty)
    }

    @Test func unavailableRootsComeFirstAndTheirListIsBounded() throws {
        var census = ShardCensus()
        (census.total, census.offline) = (2, 1)
        var survey = RootSurvey()
        survey.rootCount = 151
        for number in UInt8(0)..<150 {
            let cid = try BlockHasher(.sha2_256).cid(version: .v1, codec: .raw, [number])
            survey.unhealthy.append(
                .init(cid: cid, name: number == 149 ? "photos" : "", shards: census))
            survey.shards.add(census)
        }
        let report = assess {
            $0.roots = survey
            $0.voters = .known([ids[0]: true])
        }
        let issue = try #require(report.issues.first)
        #expect(issue.code == "shards_offline")
        #expect(issue.roots.count == 100)
        #expect(issue.message.contains("(photos)") && issue.message.hasSuffix("and 145 more"))
        #expect(report.roots == ["healthy": 1, "degraded": 0, "unavailable": 150])
    }

    @Test func metricsFollowTheReportAndReturnToZero() {
        let metrics = DaemonMetrics()
        let report = assess {
            $0.members[1].copiesByteCount = 901
            $0.placementFailure = .init(text: "no space")
            $0.isReadOnly = true
        }
        #expect(report.issues.map(\.code) == ["nearly_full", "no_capacity", "read_only"])
        for (current, value) in [(report, 1), (HealthModel(healthy).report, 0)] {
            metrics.record(current)
            let text = metrics.text()
            #expect(text.contains("ingestd_health{state=\"degraded\"} \(value)\n"))
            #expect(text.contains("ingestd_health_issues{code=\"read_only\"} \(value)\n"))
        }
    }
}
