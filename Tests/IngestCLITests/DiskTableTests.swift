import IngestAPI
import Testing

@testable import ingest_cli

struct DiskTableTests {
    private let disks: [DiskDocument]

    init() {
        let places = [("a", "/mnt/d1"), ("a", "/mnt/d2"), ("b", "/mnt/d1"), ("c", nil)]
        var disks = places.enumerated().map { number, place in
            var disk = DiskDocument(
                id: "12D3KooW\(number)start-the-end\(number)", peer: "id-\(place.0)",
                peername: place.0, path: place.1)
            (disk.capacityBytes, disk.usedBytes, disk.files) = (4 << 20, 1 << 20, 7)
            return disk
        }
        (disks[1].state, disks[1].fault) = ("failed", .init(kind: "missing", detail: "no\ndisk.id"))
        (disks[2].state, disks[2].isSpare) = ("draining", true)
        self.disks = disks
    }

    @Test(arguments: [
        ("a:/mnt/d1", 0), ("a:/mnt/d1/", 0), ("id-b:/mnt/d1", 2), ("/mnt/d2", 1), ("c", 3),
        ("12D3KooW1", 1), ("…the-end2", 2), ("12D3KooW3start-the-end3", 3),
    ])
    func aDiskHasSeveralNames(text: String, number: Int) throws {
        #expect(try disks.only(matching: text) == disks[number])
    }

    @Test func anUnclearNameSelectsNothing() throws {
        for text in ["/mnt/d1", "12D3KooW"] {
            #expect(throws: CommandOutcome.self) { try disks.only(matching: text) }
        }
        for text in ["", "a", "end2", "/mnt", "b:/mnt/d2"] {
            #expect(try disks.only(matching: text) == nil)
        }
    }

    @Test func repairShowsWhatIsLeft() {
        var draining = disks[2]
        (draining.isSpare, draining.repairFiles) = (false, 5)
        #expect(DiskTable([draining]).lines[1].contains("draining, 5 left"))
        var repair = RepairDocument(
            files: 5, bytes: 7300, bytesPerSecond: 2, remainingSeconds: 3650)
        #expect(repair.line.hasPrefix("repair: 5 files") && repair.line.hasSuffix("1:00:50 left"))
        (repair.bytesPerSecond, repair.remainingSeconds) = (nil, nil)
        #expect(repair.line.hasSuffix("no recent progress"))
    }

    @Test func theTableHasStatesTotalsAndFaults() {
        let lines = DiskTable(disks).lines.map { $0.split(separator: " ").joined(separator: " ") }
        #expect(lines.count == 7)
        #expect(lines[2].hasPrefix("…the-end1 a /mnt/d2 failed (missing) 4"))
        #expect(lines[3].contains("/mnt/d1 drained") && lines[4].contains("(data directory) up"))
        #expect(lines[5].hasPrefix("total 4 disks 16") && lines[5].hasSuffix(" 25% 28"))
        #expect(lines[6].hasPrefix("a:/mnt/d2: no") && !lines[6].contains("\n"))
    }
}
