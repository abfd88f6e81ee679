import IngestAPI
import Multiformats
import Testing

@testable import IngestClient

struct MirrorPlanTests {
    /// A destination that performs the steps of a plan.
    private struct Replica {
        var dataset = MirrorPlan.Destination()

        /// Each version as its content and number.
        var listing: [String] { dataset.live.map { "\($0.name)\($0.number)" } }

        /// - Returns: The number of changes.
        @discardableResult
        mutating func mirror(
            _ source: [MirroredPin], selecting selected: Set<Int>? = nil, failing: String? = nil
        ) -> Int {
            var plan = MirrorPlan(source, selected: selected ?? Set(source.indices), at: dataset)
            var changeCount = 0
            for entry in plan.entries where entry.pin.name != failing {
                let step = plan.step(for: entry)
                plan.complete(step, for: entry)
                if case .keep = step { continue }
                store(entry.pin, as: step.number)
                changeCount += 1
            }
            return changeCount
        }

        private mutating func store(_ pin: MirroredPin, as number: Int) {
            var copy = pin
            copy.version.number = number
            if !dataset.isNumbered { dataset.live.removeAll { $0.root == pin.root } }
            dataset.removed.removeAll { $0.number == number }
            dataset.live = (dataset.live + [copy]).sorted { $0.number < $1.number }
            let unused = dataset.skipped.joined() + (0..<number).filter { $0 > dataset.lastNumber }
            dataset.skipped = unused.filter { $0 != number }.map { $0...$0 }
            dataset.lastNumber = max(dataset.lastNumber, number)
        }
    }

    /// Versions such as `a1`: a letter for the content, and the number.
    private func history(_ text: String) throws -> [MirroredPin] {
        try text.split(separator: " ").map { word in
            let (content, number) = (String(word.prefix(1)), try #require(Int(word.dropFirst())))
            let root = try Array(content.utf8).withUnsafeBytes {
                try BlockHasher(.sha2_256).cid(version: .v1, codec: .raw, $0)
            }
            var pin = MirroredPin(root: root, name: content)
            pin.version.number = number
            pin.version.createdAt = WallTime(milliseconds: UInt64(number) * 1000)
            return pin
        }
    }

    @Test(arguments: [
        // New versions, and numbers that the source has pruned.
        ("a1", "a1 b2 d4", "a1 b2 d4"),
        // A rollback, without and with pruning.
        ("a1 b2", "a1 b2 a3", "a1 b2 a3"),
        ("a1 b2", "a3", "a1 b2 a3"),
        // The newest version was removed.
        ("a1 b2 c3", "a1 b2", "a1 b2 c3 b4"),
        // Skipped numbers are filled in.
        ("c3", "a1 b2 c3", "a1 b2 c3"),
        // The destination has used the numbers for other content.
        ("x1 y2", "a1 b2", "x1 y2 a3 b4"),
        ("x1 b2", "a1 b2", "x1 b2 a3 b4"),
    ])
    func theOrderAndTheNewestVersionAreReproducedOnce(
        before: String, source: String, after: String
    ) throws {
        var replica = Replica()
        replica.mirror(try history(before))
        replica.mirror(try history(source))
        #expect(replica.listing.joined(separator: " ") == after)
        #expect(replica.mirror(try history(source)) == 0)
    }

    @Test(arguments: [
        ("c3", "a1 b2 c3", "a1 c3"),
        ("x1 c3", "a1 b2 c3", "x1 c3 a4 c5"),
        // The destination's newest version is no longer at the source.
        ("x1 c3", "a1 d4", "x1 c3 a4 c5"),
    ])
    func anOldVersionDoesNotBecomeTheNewest(before: String, source: String, after: String) throws {
        var replica = Replica()
        replica.mirror(try history(before))
        replica.mirror(try history(source), selecting: [0])
        #expect(replica.listing.joined(separator: " ") == after)
        #expect(replica.mirror(try history(source), selecting: [0]) == 0)
    }

    @Test func aFailedVersionDisplacesNoOtherAndIsFilledInLater() throws {
        var replica = Replica()
        let source = try history("a1 b2 c3")
        replica.mirror(source, failing: "b")
        #expect(replica.mirror(source, failing: "b") == 0)
        #expect(replica.mirror(source) == 1)
        #expect(replica.listing == ["a1", "b2", "c3"])
    }

    @Test func aRestorableCopyIsRestoredInPlace() throws {
        var replica = Replica()
        let source = try history("a1 b2")
        replica.mirror(source)
        replica.dataset.removed = [replica.dataset.live.removeFirst()]
        #expect(replica.mirror(source) == 1)
        #expect(replica.listing == ["a1", "b2"])
    }

    @Test func copiesByAnEarlierReleaseAreRecognizedDespiteTheirTimes() throws {
        var replica = Replica()
        let source = try history("a1 b2")
        replica.mirror(source)
        for index in source.indices { replica.dataset.live[index].version.createdAt = .zero }
        #expect(replica.mirror(source) == 0)
    }

    @Test(arguments: ["a1 b2 a3", "a3", "a1"])
    func aDestinationWithoutNumbersGetsTheNewestVersionLast(source: String) throws {
        var replica = Replica()
        replica.dataset.isNumbered = false
        replica.mirror(try history("a1 b2"))
        #expect(replica.mirror(try history(source)) == 1)
        #expect(replica.dataset.live.map(\.name) == ["b", "a"])
        #expect(replica.mirror(try history(source)) == 0)
    }
}
