import Multiformats
import SeededRandom
import Testing

@testable import ShardPlanner

struct FragmentExchangeTests {
    private typealias File = PlacementRule.File

    /// Six fragments with up to three copies each, on disks of four hosts in two zones.
    private func randomCopies(seed: UInt64) throws -> [[File]] {
        var generator = SeededGenerator(seed: seed)
        return try (0..<6).map { number in
            try (0..<Int.random(in: 1...3, using: &generator)).map { copy in
                let host = Int.random(in: 0..<4, using: &generator)
                let site = Site(
                    peer: try AllocateTests.peer(number * 3 + copy), zone: "zone \(host / 3)",
                    host: "host \(host)", owner: try AllocateTests.peer(100 + host))
                return File(site, number: number)
            }
        }
    }

    @Test func findsTheCheapestOfAllChoices() throws {
        for seed: UInt64 in 0..<100 {
            let copies = try randomCopies(seed: seed)
            var choices: [[File]] = [[]]
            for files in copies {
                choices = choices.flatMap { choice in files.map { choice + [$0] } }
            }
            let least = choices.map { Crowding(of: $0.map(\.site)) }.min()

            let found = FragmentExchange(files: Array(copies.joined())).cheapest(from: choices[0])
            #expect(found.map(\.number).sorted() == Array(0..<6), "seed \(seed)")
            #expect(Crowding(of: found.map(\.site)) == least, "seed \(seed)")
        }
    }
}
