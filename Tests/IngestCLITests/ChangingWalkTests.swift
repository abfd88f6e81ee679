import Foundation
import Importer
import Multiformats
import PosixIO
import Testing

@testable import FileImport

struct ChangingWalkTests {
    private let place: TemporaryDirectory

    init() throws { place = try TemporaryDirectory() }

    private func makeWalk(overlaps: Bool, keepsGoing: Bool = false) throws -> TreeWalk {
        var input = try FileTree(place.path).makeInput()
        input.callOverlap = overlaps ? .always : .never
        input.followsSymlinks = true
        if keepsGoing { input.live = LiveFiles(keepsGoing: true) }
        return input.walks()[0]
    }

    /// The remaining paths below the top, with `!` for an error.
    private func rest(of walk: TreeWalk) -> [String] {
        var paths: [String] = []
        while true {
            do {
                guard let entry = try walk.next() else { return paths }
                let names = entry.path.components.dropFirst().joined(separator: [UInt8(ascii: "/")])
                paths.append(String(decoding: Array(names), as: UTF8.self))
            } catch {
                paths.append(error is UnreadableEntry ? "?" : "!")
            }
        }
    }

    private func link(_ name: String, to target: String) throws {
        try FileManager.default.createSymbolicLink(
            atPath: "\(place.path)/\(name)", withDestinationPath: target)
    }

    @Test func lookupsStartInDirectoriesThatTheWalkHasNotEntered() throws {
        for name in ["a/1", "a/2", "b/c/1", "d/1"] { try place.write(name, "x") }
        let lookup = EntryLookup(try FileTree(place.path).makeInput())
        let listing = try lookup.list(Array(place.path.utf8), in: .current, follows: true)
        let (queue, pool) = (LookupQueue(listing, path: [[]]), try #require(FileCalls.pool))
        func countStarted(window: Int) -> Int {
            var room = window
            queue.startLookups(within: &room, with: lookup, on: pool)
            return window - room
        }
        #expect(countStarted(window: 1) == 1)
        let deadline = ContinuousClock.now + .seconds(60)
        while countStarted(window: 100) < 8, .now < deadline { sched_yield() }
        #expect(countStarted(window: 100) == 8)
        #expect(countStarted(window: 5) == 5)
    }

    @Test func overlappedCallsKeepTheOrderOfEntriesAndErrors() throws {
        for number in 100..<250 { try place.write("d\(number % 7)/e\(number % 3)/\(number)", "x") }
        try link("d3/broken", to: "gone")
        let serial = rest(of: try makeWalk(overlaps: false))
        #expect(serial.count == 1 + 7 + 21 + 150 + 1 && serial.contains("!"))
        #expect(rest(of: try makeWalk(overlaps: true)) == serial)
    }

    @Test(arguments: [false, true])
    func aRenamedDirectoryIsWalkedUnderItsNewName(overlaps: Bool) throws {
        // More entries than the walk looks ahead.
        for number in 100..<200 { try place.write("m\(number)", "x") }
        try place.write("running/result", "x")
        let walk = try makeWalk(overlaps: overlaps)
        for _ in 0..<3 { _ = try walk.next() }
        try FileManager.default.moveItem(
            atPath: place.path + "/running", toPath: place.path + "/finished")
        #expect(rest(of: walk).suffix(2) == ["finished", "finished/result"])
        #expect(walk.omissions.vanishedPaths == [place.path + "/running"])
        #expect(!walk.omissions.isPartial)
    }

    @Test(arguments: 1...7, ["a", "b", "c"])
    func aFileThatMovesAtAnyStepIsWalkedOrReported(step: Int, origin: String) throws {
        for name in ["a/keep", "b/keep", "c/keep", origin + "/moved"] { try place.write(name, "x") }
        let walk = try makeWalk(overlaps: false)
        let seen = try (0..<step).compactMap { _ in try walk.next()?.path.components.last }
        awaitNextTick()
        let (directory, target) = ("\(place.path)/\(origin)", origin == "a" ? "c" : "a")
        try FileManager.default.moveItem(
            atPath: directory + "/moved", toPath: "\(place.path)/\(target)/moved")
        let isWalked =
            rest(of: walk).contains { $0.hasSuffix("/moved") } || seen.contains(Array("moved".utf8))
        #expect(walk.omissions.moved.missed.first == (isWalked ? [] : [place.path + "/a/moved"]))
        #expect(walk.omissions.isPartial == !isWalked)
    }

    @Test(arguments: [false, true])
    func aDirectoryThatMovesBehindTheWalkIsNamedOnce(overlaps: Bool) throws {
        for number in 100..<300 { try place.write("m/\(number)", "x") }
        for name in ["a/keep", "z/sub/1", "z/sub/2"] { try place.write(name, "x") }
        // Lookups that run ahead would find the directory before it moves.
        for number in 100..<300 { try place.write("z/\(number)", "x") }
        let walk = try makeWalk(overlaps: overlaps)
        for _ in 0..<5 { _ = try walk.next() }
        try move("z/sub", to: "a/sub")
        #expect(!rest(of: walk).contains("z/sub"))
        #expect(walk.omissions.moved.missed.first == [place.path + "/a/sub"])
    }

    @Test func aFileThatReplacesOneBehindTheWalkIsNamed() throws {
        for name in ["a/table", "b", "z/table"] { try place.write(name, name) }
        let walk = try makeWalk(overlaps: false)
        for _ in 0..<4 { _ = try walk.next() }
        try move("z/table", to: "a/table")
        #expect(rest(of: walk) == ["z"])
        #expect(walk.omissions.moved.missed.first == [place.path + "/a/table"])
    }

    @Test func aFileThatMovesBetweenTwoArgumentsIsNamed() throws {
        for name in ["a/keep", "z/table"] { try place.write(name, "x") }
        let trees = try ["a", "z"].map {
            try AddInput.tree(RawPath(bytes: "\(place.path)/\($0)".utf8))
        }
        var input = AddInput(source: .trees(trees))
        input.callOverlap = .never
        let walks = input.walks()
        #expect(rest(of: walks[0]) == ["", "keep"])
        try move("z/table", to: "a/table")
        #expect(rest(of: walks[1]) == [""])
        #expect(walks.flatMap(\.omissions.moved.missed.first) == [place.path + "/a/table"])
    }

    @Test func aFileThatEscapesTheSecondListingTooMakesTheWalkPartial() throws {
        for name in ["a/keep", "m/keep", "z/table"] { try place.write(name, "x") }
        let walk = try makeWalk(overlaps: false)
        for _ in 0..<5 { _ = try walk.next() }
        try move("z/table", to: "m/table")
        #expect(try walk.next()?.kind == .directory)
        for _ in 0..<3 { #expect(try walk.advanceMoveCheck()) }
        awaitNextTick()
        try move("m/table", to: "a/table")
        #expect(rest(of: walk).isEmpty)
        #expect(walk.omissions.moved.unsettled.first == [place.path + "/m"])
        #expect(walk.omissions.isPartial)
    }

    @Test func removedFilesAndMovesOfWalkedOnesLeaveTheWalkComplete() throws {
        for name in ["a/walked", "b", "c", "z/gone"] { try place.write(name, "x") }
        let walk = try makeWalk(overlaps: false)
        for _ in 0..<4 { _ = try walk.next() }
        try move("a/walked", to: "a/renamed")
        for name in ["c", "z/gone"] { #expect(unlink("\(place.path)/\(name)") == 0) }
        #expect(rest(of: walk) == ["z"])
        #expect(!walk.omissions.isPartial)
    }

    @Test func aFileThatIsCreatedBehindTheWalkIsLeftForTheNextUpload() throws {
        for name in ["a/keep", "b", "z/keep"] { try place.write(name, "x") }
        let walk = try makeWalk(overlaps: false)
        for _ in 0..<4 { _ = try walk.next() }
        awaitNextTick()
        for name in ["a/new", "z/new"] { try place.write(name, "x") }
        #expect(rest(of: walk) == ["z", "z/keep", "z/new"])
        let birth = try Directory(place.path).birthTime(of: Array("b".utf8), followingLinks: false)
        // Without birth times, a new file cannot be told from a moved one.
        #expect(walk.omissions.isPartial == (birth == nil))
    }

    @Test func aRotationInTheCurrentDirectoryIsReported() throws {
        for name in ["a", "log"] { try place.write(name, "x") }
        let walk = try makeWalk(overlaps: false)
        _ = try walk.next()
        try move("log", to: "log.1")
        try place.write("log", "")
        #expect(rest(of: walk) == ["a", "log"])
        #expect(walk.omissions.moved.missed.first == [place.path + "/log.1"])
    }

    private func move(_ name: String, to other: String) throws {
        try FileSystem.rename("\(place.path)/\(name)", to: "\(place.path)/\(other)")
    }

    /// File times come from a clock that lags by up to one tick.
    private func awaitNextTick() {
        var (now, coarse) = (timespec(), timespec())
        clock_gettime(CLOCK_REALTIME, &now)
        while (coarse.tv_sec, coarse.tv_nsec) <= (now.tv_sec, now.tv_nsec) {
            clock_gettime(CLOCK_REALTIME_COARSE, &coarse)
        }
    }

    @Test func aBrokenLinkIsUnreadableWhenTheWalkKeepsGoing() throws {
        try place.write("z", "x")
        try link("broken", to: "gone")
        #expect(rest(of: try makeWalk(overlaps: false, keepsGoing: true)) == ["", "?", "z"])
    }

    @Test func aKnownFileIsNotOpened() throws {
        try place.write("f", "x")
        let walk = try makeWalk(overlaps: true)
        walk.recall = { _, _ in
            var cached = CachedFile()
            let cid = try BlockHasher(.sha2_256).cid(version: .v1, codec: .raw, Array("x".utf8))
            cached.root = HashedFile(cid: cid, cumulativeByteCount: 1, fileByteCount: 1)
            return cached
        }
        _ = try walk.next()
        guard case .unopenedFile? = try walk.next()?.content else {
            Issue.record("the file was opened")
            return
        }
    }

    @Test func scratchFilesNeedTheirDirectoryOnlyOnceTheyAreLarge() throws {
        let file = try ClientScratch(directory: place.path + "/missing").makeFile()
        let bytes = [UInt8](repeating: 1, count: 200 << 10)
        _ = try bytes.withUnsafeBytes(file.append)
        let error = #expect(throws: (any Error).self) { try bytes.withUnsafeBytes(file.append) }
        #expect(String(describing: error).contains("TMPDIR"))
    }
}
