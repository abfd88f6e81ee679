import ClusterCore
import IngestAPI
import Multiformats
import PeerRuntime
import Testing

@testable import IngestServer
@testable import Pinset

struct ConnectionFindingTests {
    /// - Parameter report: Replaces the probes of a member.
    private func survey(
        _ names: [String], report: (Int) -> ConnectionSurvey.Report? = { _ in nil },
        fails: (_ source: Int, _ target: Int) -> Bool = { _, _ in false }
    ) throws -> ConnectionsDocument {
        let members = try names.enumerated().map { number, name in
            PeerRecord(
                PeerJoin(
                    peer: try PeerID(publicKey: Array(repeating: UInt8(number), count: 32)),
                    name: name, addresses: ["\(name):9096"], storageID: .random(),
                    capacityByteCount: 1000))
        }
        var reports: [PeerID: ConnectionSurvey.Report] = [:]
        for source in members.indices {
            let links = members.indices.filter { $0 != source }.map { target in
                fails(source, target)
                    ? PeerLink(to: members[target].peer, failure: PeerProbe.refusedCause)
                    : PeerLink(to: members[target].peer, microseconds: 400)
            }
            reports[members[source].peer] = report(source) ?? .links(links)
        }
        return ConnectionsDocument(observer: members[0].peer, members: members, reports: reports)
    }

    @Test func aServerThatReachesNoneOfManyGetsOneSentence() throws {
        let found = try survey((1...40).map { "s\($0)" }, fails: { source, _ in source == 1 })
        #expect(!found.connected)
        #expect(
            found.findings == [
                "s2 cannot reach s1, s3, s4 and 36 more (connection refused), although the others can."
            ])
    }

    @Test func aReachableServerWithoutAReportIsNamed() throws {
        let found = try survey(
            ["one", "two"], report: { $0 == 1 ? .unavailable(cause: "it is starting") : nil })
        #expect(found.connected)
        #expect(
            found.findings == [
                "No probe failed.", "The connections from two are unknown: it is starting.",
            ])
    }

    @Test func namesakesGetTheEndOfTheirIDs() throws {
        let names = try survey(["one", "one", "two"]).servers.map(\.name)
        #expect(Set(names).count == 3 && names.last == "two" && names[0].hasPrefix("one…"))
    }

    @Test func aStandaloneDaemonIsConnected() throws {
        let found = try survey(["one"])
        #expect(found.connected && found.findings == ["one is the only server."])
    }
}
