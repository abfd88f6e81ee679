import IngestAPI
import Multiformats
import PeerRuntime
import Testing

@testable import IngestServer
@testable import Pinset

struct KeyHealthTests {
    private typealias Secret = KeyStatus.Secret

    private static let (old, added, used, new) = (
        Secret(inUse: "old"), Secret(inUse: "old", next: "new"),
        Secret(inUse: "new", previous: "old"), Secret(inUse: "new")
    )

    /// The report of p0 on peers p0 and p1.
    private func assess(_ change: (Int, inout DiskStatus) -> Void) throws -> HealthReport {
        let members = try (0..<2).map { number in
            let id = try PeerID(publicKey: Array(repeating: UInt8(number), count: 32))
            return PeerRecord(
                PeerJoin(peer: id, name: "p\(number)", storageID: .random(), capacityByteCount: 9))
        }
        var observed = HealthObservations(observer: members[0].peer, members: members)
        var other = DiskStatus()
        change(0, &observed.disk)
        change(1, &other)
        observed.probes[members[1].peer] = .reachable(clockOffsetMilliseconds: 0, disk: other)
        return HealthModel(observed).report
    }

    @Test(arguments: [
        ([old, old], nil), ([added, old], "`ingestd secret add NEW_FILE` on p1"),
        ([used, old], "`ingestd secret add NEW_FILE` on p1"),
        ([used, added], "`ingestd secret use NEW_FILE` on p1"),
        ([new, used], "`ingestd secret drop` on p1"), ([new, new], nil),
        ([added, Secret(inUse: "old", next: "other")], "different new secrets"),
    ])
    func aRotationNamesItsNextStep(secrets: [KeyStatus.Secret], advice: String?) throws {
        let report = try assess { $1.keys = KeyStatus(secret: secrets[$0]) }
        let note = report.notes.first { $0.contains("rotated") }
        #expect(report.issues.isEmpty && (note == nil) == (advice == nil))
        if let advice { #expect(note?.contains(advice) == true, "\(note ?? "")") }
    }

    @Test(arguments: [(31, []), (29, ["certificate_expiring"]), (-1, ["certificate_expired"])])
    func anExpiryIsReported30DaysAhead(days: Int, codes: [String]) throws {
        let report = try assess {
            if $0 == 1 { $1.keys = KeyStatus(certificateEnds: ["api.tls": days * 86_400]) }
        }
        #expect(report.issues.map(\.code) == codes)
    }

    @Test func onlyAMixtureOfEncryptedAndPlainDisksIsANote() throws {
        let mixed = try assess { $1.encryption = ["/mnt/d1": $0 == 0 ? .yes : .no] }
        #expect(mixed.notes.contains { $0.contains("but not p1:/mnt/d1") })
        let unknown = try assess { $1.encryption = ["/mnt/d1": $0 == 0 ? .yes : .unknown] }
        let plain = try assess { $1.encryption = ["/mnt/d1": .no] }
        #expect(!(unknown.notes + plain.notes).contains { $0.contains("encrypted") })
    }
}
