import IngestAPI
import Multiformats
import PeerRuntime
import Testing

@testable import IngestServer
@testable import Pinset

/// The notes on settings that differ between the peers p0, p1 and p2.
struct SettingHealthTests {
    private func notes(_ settings: [String: String]?...) throws -> [String] {
        let members = try settings.indices.map { number in
            let id = try PeerID(publicKey: Array(repeating: UInt8(number), count: 32))
            return PeerRecord(
                PeerJoin(
                    peer: id, name: "p\(number)", storageID: .random(), capacityByteCount: 1000))
        }
        var observed = HealthObservations(observer: members[0].peer, members: members)
        observed.disk.sharedSettings = settings[0]
        for (member, shared) in zip(members, settings).dropFirst() {
            var status = DiskStatus()
            status.sharedSettings = shared
            observed.probes[member.peer] = .reachable(clockOffsetMilliseconds: 0, disk: status)
        }
        return HealthModel(observed).report.notes.filter { $0.contains("differs") }
            .map { $0.replacing(/\ \(…\w+\)/, with: "") }
    }

    @Test func aNoteNamesTheSettingAndEachValueWithItsPeers() throws {
        let usual = ["api.keep-for": "1d", "cluster.copies": "auto"]
        let found = try notes(usual, ["api.keep-for": "", "cluster.copies": "auto"], usual)
        let start = "api.keep-for differs between servers (empty on p1; 1d on p0, p2)"
        #expect(found.map { String($0.prefix(start.count)) } == [start])
    }

    @Test func aPeerThatDoesNotReportASettingIsNotCompared() throws {
        #expect(try notes(["cluster.copies": "auto"], nil, ["api.keep-for": "1d"]) == [])
    }
}
