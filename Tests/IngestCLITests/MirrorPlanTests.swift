import IngestAPI
import Multiformats
import Testing

@testable import IngestClient

struct MirrorPlanTests {
    /// A destination that performs the steps of a plan.
    private struct Replica {
        var dataset = MirrorHistory()
        /// The numbers of the own versions that a run has displaced.
        var conflicts: [Int] = []

        /// Each version as its content and number.
        var listing: [String] { dataset.live.map { "\($0.name)\($0.number)" } }
        var text: String { listing.joined(separator: " ") }

        /// - Parameter lastNumber: The highest that the source has used, if that version is gone.
        /// - Returns: The number of changes.
        @discardableResult
        mutating func mirror(
            _ source: [MirroredPin], lastNumber: Int? = nil, selecting selected: Set<Int>? = nil,
            failing: String? = nil
        ) -> Int {
            mirror(
                MirrorHistory(live: source, lastNumber: lastNumber ?? source.last?.number ?? 0),
                selecting: selected, failing: failing)
        }

        @discardableResult
        mutating func mirror(
            _ source: MirrorHistory, selecting selected: Set<Int>? = nil, failing: String? = nil
        ) -> Int {
            var plan = MirrorPlan(
                source, selected: selected ?? Set(source.live.indices), at: dataset)
            var changeCount = 0
            for entry in plan.entries where entry.pin.name != failing {
                let step = plan.step(for: entry)
                if let newest = plan.displacedVersion(by: step),
                    plan.comparison.origin(of: newest) == .own
                {
                    conflicts.append(newest.number)
                    dataset.live[dataset.live.count - 1].tags = [ConflictTag.name(for: newest)]
                }
                plan.complete(step, for: entry)
                if case .keep = step { continue }
                store(entry.pin, as: step.number)
                changeCount += 1
            }
            return changeCount
        }

        /// Adds a version that is not a copy.
        mutating func write(_ content: String, atSecond second: Int) throws {
            let pin = try MirrorPlanTests().history("\(content)\(second)")[0]
            store(pin, as: dataset.lastNumber + 1)
        }

        private mutating func store(_ pin: MirroredPin, as number: Int) {
            var copy = pin
            (copy.version.number, copy.tags) = (number, [])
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

    @Test(arguments: [false, true])
    func theRemovalOfTheNewestVersionIsFollowed(isRestorable: Bool) throws {
        var replica = Replica()
        replica.mirror(try history("a1 b2 c3"))
        var source = MirrorHistory(live: try history("a1 b2"), lastNumber: 3)
        if isRestorable { source.removed = try history("c3") }
        replica.mirror(source)
        #expect(replica.text == "a1 b2 c3 b4" && replica.mirror(source) == 0)
        // The numbers of the two sides differ from here on.
        replica.mirror(try history("a1 b2 d4"))
        replica.mirror(try history("a1 b2"), lastNumber: 4)
        #expect(replica.text == "a1 b2 c3 b4 d5 b6" && replica.conflicts.isEmpty)
        try replica.write("x", atSecond: 50)
        #expect(replica.mirror(try history("a1 b2"), lastNumber: 4) == 0)
    }

    /// The content `a` is a rollback at the destination.
    @Test(arguments: ["x", "a"])
    func aSourceWithoutNewsLeavesTheOwnVersionNewest(content: String) throws {
        var replica = Replica()
        let source = try history("a1 b2")
        replica.mirror(source)
        try replica.write(content, atSecond: 50)
        #expect(replica.mirror(source) == 0 && replica.conflicts.isEmpty)
    }

    @Test(arguments: ["a1 b2 c3", "c3", "b2 c3 d4"])
    func anOwnVersionIsAConflictOnceIfBothSidesChanged(source: String) throws {
        var replica = Replica()
        replica.mirror(try history("a1 b2"))
        try replica.write("x", atSecond: 50)
        replica.mirror(try history(source))
        #expect(replica.dataset.live.last?.name == (try history(source)).last?.name)
        replica.mirror(try history("e5"))
        replica.mirror(try history("f6"))
        #expect(replica.conflicts == [3])
    }

    @Test func aCopyOfAPrunedVersionIsNoConflict() throws {
        var replica = Replica()
        for source in ["a1", "b2", "e5", "f6"] { replica.mirror(try history(source)) }
        #expect(replica.text == "a1 b2 e5 f6" && replica.conflicts.isEmpty)
    }

    @Test func anOldVersionGoesBelowTheOwnVersionOfADestinationThatIsAhead() throws {
        var replica = Replica()
        let source = try history("a1 b2")
        replica.mirror(source)
        replica.dataset.live.removeFirst()
        try replica.write("x", atSecond: 50)
        replica.mirror(source)
        #expect(replica.dataset.live.last?.name == "x" && replica.conflicts == [3])
        #expect(replica.mirror(source) == 0)
    }

    @Test func aRepeatedVersionPassesThroughAChainOfMirrors() throws {
        var (middle, last) = (Replica(), Replica())
        middle.mirror(try history("a1 b2"))
        last.mirror(middle.dataset)
        middle.mirror(try history("a1"), lastNumber: 2)
        last.mirror(middle.dataset)
        #expect(last.text == "a1 b2 a3")
    }

    @Test(arguments: [false, true])
    func mirrorsInBothDirectionsSettle(areConcurrent: Bool) throws {
        var (left, right) = (Replica(), Replica())
        func round() -> Int {
            let before = right.dataset
            return right.mirror(left.dataset) + left.mirror(areConcurrent ? before : right.dataset)
        }
        try left.write("a", atSecond: 1)
        _ = round()
        try left.write("p", atSecond: 2)
        try right.write("q", atSecond: 3)
        _ = round() + round()
        #expect(round() == 0 && left.dataset.live.last?.root == right.dataset.live.last?.root)
        // The sides now disagree about the order of p and q, which must not cost later runs anything.
        for (index, content) in ["r", "s", "t", "u"].enumerated() {
            if index.isMultiple(of: 2) {
                try right.write(content, atSecond: 10 + index)
            } else {
                try left.write(content, atSecond: 10 + index)
            }
            #expect(round() == 1 && round() == 0)
            #expect([left, right].map(\.dataset.live.last?.name) == [content, content])
        }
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
}
