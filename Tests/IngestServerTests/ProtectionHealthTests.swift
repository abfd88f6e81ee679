import IngestAPI
import Multiformats
import ShardPlanner
import Testing

@testable import IngestServer
@testable import Pinset

/// Two peers with three shards that lack their second replica.
struct ProtectionHealthTests {
    private var observed: HealthObservations

    init() throws {
        let members = try [UInt8](0..<2).map { number in
            PeerRecord(
                PeerJoin(
                    peer: try PeerID(publicKey: Array(repeating: number, count: 32)),
                    name: "p\(number)", storageID: .random(), capacityByteCount: 1000))
        }
        var census = ShardCensus()
        census.total = 3
        census.underReplicated = 3
        observed = HealthObservations(observer: members[0].peer, members: members)
        observed.roots.shards = census
        observed.roots.unhealthy = [.init(cid: try CID("bafkqaaa"), name: "logs", shards: census)]
        observed.protection.shortfall = GrowthShortfall(shardCount: 3, missingByteCount: 5 << 30)
    }

    private func causes(of report: HealthReport) -> [String]? { report.summary?.causes.map(\.code) }

    @Test func missingCapacityIsTheCauseOfTheUnderReplication() throws {
        let report = HealthModel(observed).report
        #expect(report.health == "degraded" && report.summary?.uploads.message == "accepted")
        #expect(causes(of: report) == ["unprotected"])
        let cause = try #require(report.summary?.causes.first)
        #expect(cause.message == "about 5 GiB of capacity is missing to protect 3 older shards")
        #expect(cause.effects == ["3 shards under-replicated in logs"])
        #expect(report.issues.allSatisfy { $0.remedy.hasPrefix("add disks or delete data") })
    }

    @Test mutating func anOutageComesFirstAsTheCause() throws {
        observed.members[1].status = .down(since: .zero)
        let down = HealthModel(observed).report.summary?.causes.first { $0.code == "peer_down" }
        #expect(down?.effects == ["3 shards under-replicated in logs"])
    }

    @Test mutating func aCodeThatSurvivesNoServerExplainsNoUnderReplication() {
        observed.protection.shortfall = nil
        observed.protection.mismatches = [
            .init(
                kind: .incomparable, redundancy: .automatic(.replicas(3)),
                choice: .automatic(.replicas(2)), plainPinCount: 1)
        ]
        let report = HealthModel(observed).report
        #expect(causes(of: report) == ["unprotected", "under_replicated"])
        #expect(report.summary?.causes[0].command == "ingest-cli pin update ROOT --copies auto")
    }

    @Test func aTeamLearnsOfMissingCapacityOnlyIfItsOwnShardsWait() {
        #expect(RestrictedHealth(observed, visible: .init()).report.issues.isEmpty)
        let report = RestrictedHealth(observed, visible: .init(roots: observed.roots)).report
        #expect(causes(of: report) == ["unprotected"])
        #expect(report.issues.allSatisfy { !$0.message.contains("GiB") })
    }
}
