import Foundation
import Multiformats
import Synchronization
import Testing

@testable import FileImport
@testable import IngestClient

/// Updates a copy through random versions, between random local edits and interruptions, and compares
/// it with a dictionary. `UPDATE_SEEDS=1-500` selects the seeds.
struct UpdateModelTests {
    private enum Node: Equatable {
        case file(String)
        case symlink(String)
        case directory
        case fifo
    }

    private typealias Tree = [String: Node]

    /// SplitMix64.
    private struct Generator: RandomNumberGenerator {
        var state: UInt64

        mutating func next() -> UInt64 {
            state &+= 0x9E37_79B9_7F4A_7C15
            let first = (state ^ state >> 30) &* 0xBF58_476D_1CE4_E5B9
            let second = (first ^ first >> 27) &* 0x94D0_49BB_1331_11EB
            return second ^ second >> 31
        }

        mutating func pick<Value>(_ values: [Value]) -> Value {
            values[Int(next() % UInt64(values.count))]
        }
    }

    private static let layouts = [
        "", "raw-leaves=false&max-file-links=2", "layout=trickle&max-file-links=2", "inline=true",
        "max-directory-links=2&max-hamt-fanout=8", "preserve-mode=true&preserve-mtime=true",
    ]

    static var seeds: ClosedRange<UInt64> {
        let bounds = (ProcessInfo.processInfo.environment["UPDATE_SEEDS"] ?? "1-12").split(
            separator: "-"
        ).compactMap { UInt64($0) }
        return (bounds.first ?? 1)...(bounds.last ?? 1)
    }

    @Test(.serialized, arguments: seeds)
    func aCopyConvergesToEachVersion(seed: UInt64) async throws {
        var random = Generator(state: seed)
        let (copy, outside, home) = (
            try TemporaryDirectory(), try TemporaryDirectory(), try TemporaryDirectory()
        )
        try outside.write("a", "outside")
        let store = MemoryBlocks()
        var versions: [(root: CID, tree: Tree)] = []
        let source = try TemporaryDirectory()
        for _ in 0..<3 {
            for _ in 0..<6 { try edit(source, names: ["a", "b", "c"], outside, &random) }
            let query = "chunker=size-\(random.pick([16, 48]))&" + random.pick(Self.layouts)
            versions.append((try await store.add(FileTree(source, query)), try read(source.path)))
        }
        var download = TestDownload(store)
        download.sizes = random.pick([UnitSizes(), TestDownload.tinySizes])
        download.settings.streamCount = random.pick([1, 8])
        // Each run with records waits until its files are old enough for a stamp.
        if seed.isMultiple(of: 6) { download.settings.recordsHome = home.path }
        for _ in 0..<4 {
            for _ in 0..<random.pick([0, 1, 4]) {
                try edit(copy, names: ["a", "b", "c", "d", ".dot"], outside, &random)
            }
            let version = random.pick(versions)
            let update = UpdateSettings(
                deletes: random.pick([true, true, false]),
                includesHidden: random.pick([true, false]))
            let before = try read(copy.path)
            let listed = try await download.differences(version.root, copy.path)
            #expect(
                listed.filter { !$0.hasPrefix("attributes") }.sorted()
                    == differences(version.tree, before))

            store.requests = []
            store.readLimit = random.pick([1, 2, 4, 8, 16])
            // It fails unless the limit is high enough. Either way, each path is as before or as stored.
            _ = try? await download.update(version.root, copy.path, update)
            store.readLimit = .max
            let interrupted = try read(copy.path)
            #expect(interrupted.allSatisfy { $1 == before[$0] || $1 == version.tree[$0] })
            if random.pick([true, false]) {
                try copy.write(
                    String(decoding: PartialName.unique, as: UTF8.self) + "/left", "by a kill")
            }

            if let expected = updated(before, to: version.tree, update) {
                try await download.update(version.root, copy.path, update)
                #expect(try read(copy.path) == expected)
                #expect(
                    try await download.differences(version.root, copy.path, planning: update)
                        .isEmpty)
            } else {
                await #expect(throws: DirectoryInTheWay.self) {
                    try await download.update(version.root, copy.path, update)
                }
                let after = try read(copy.path)
                #expect(before.allSatisfy { after[$0] == $1 || version.tree[$0] != nil })
                PartialName.removeAbandoned(in: try .init(copy.path)) { _ in }
            }
            #expect(try read(outside.path) == ["a": .file("outside")])
        }
    }

    @Test(.serialized, arguments: seeds)
    func anUpdateDoesWhatItsPlanSays(seed: UInt64) async throws {
        var random = Generator(state: seed)
        let (source, copy, outside) = (
            try TemporaryDirectory(), try TemporaryDirectory(), try TemporaryDirectory()
        )
        let store = MemoryBlocks()
        for _ in 0..<6 {
            for _ in 0..<8 { try edit(source, names: ["a", "b", "c"], outside, &random) }
            for _ in 0..<5 {
                try edit(copy, names: ["a", "b", "c", "d", ".dot"], outside, &random)
            }
            // It fails if the name is taken.
            if random.pick([true, false]) {
                _ = mkfifo(copy.path + random.pick(["/a", "/b/a", "/d"]), 0o600)
            }
            let (root, stored) = (
                try await store.add(FileTree(source, "chunker=size-48")), try read(source.path)
            )
            let patterns: [[String]] = [
                [], [], [], ["a"], ["/b/a", "/c/b"], ["c/"], ["/a/*"], ["*", "!b"],
            ]
            let (included, excluded) = (random.pick(patterns), random.pick(patterns))
            let selection = EntrySelection(
                included: IgnoreRules(lines: included.map { Array($0.utf8) }),
                excluded: IgnoreRules(lines: excluded.map { Array($0.utf8) }))
            let update = UpdateSettings(
                deletes: random.pick([true, true, false]),
                includesHidden: random.pick([true, false]))
            var omitted: [String] = []
            let notices = Mutex("")
            var download = TestDownload(store, selection: selection) { omitted.append("\($0)") }
            download.mayDelete = random.pick([true, true, false])
            download.notify = { text in notices.withLock { $0 += text } }
            let before = try read(copy.path)
            let mode: mode_t = random.pick([0o600, 0o750])
            for case (let path, .file) in before {
                try #require(chmod(copy.path + "/" + path, mode) == 0)
            }

            let plan = try await download.differences(root, copy.path, planning: update)
            let plannedOmissions = exchange(&omitted, with: [])
            let deletedCount = try await download.update(root, copy.path, update)

            let after = try read(copy.path)
            // A plan omits the new directories that only lead to selected entries.
            let changes = differences(after, before, includesHidden: true).filter { line in
                plan.contains(line) || !line.hasPrefix("missing") || !line.hasSuffix("/")
                    || !plan.contains { $0.hasPrefix(line) }
            }
            #expect(plan.sorted() == changes, "\(included) \(excluded)")
            #expect(omitted == plannedOmissions)
            #expect(before.allSatisfy { $1 != .fifo || after[$0] == .fifo })
            for case (let path, .file) in before {
                guard case .file = after[path] else { continue }
                var status = stat()
                #expect(
                    lstat(copy.path + "/" + path, &status) == 0 && status.st_mode & 0o777 == mode)
            }
            guard update.deletes, !update.includesHidden, deletedCount != nil,
                (included + excluded).isEmpty
            else { continue }
            let isKept = after.keys.contains {
                stored[$0] == nil && !isHidden($0) && after[$0 + "/.dot"] != nil
            }
            #expect(notices.withLock { $0.contains("--hidden") } == isKept)
        }
    }

    @Test(.serialized, arguments: seeds)
    func aCopyThatIsNotEditedLosesTheDotfilesOfEarlierVersions(seed: UInt64) async throws {
        var random = Generator(state: seed)
        let (source, place, home) = (
            try TemporaryDirectory(), try TemporaryDirectory(), try TemporaryDirectory()
        )
        let (store, copy) = (MemoryBlocks(), place.path + (seed.isMultiple(of: 2) ? "" : "/new"))
        var download = TestDownload(store)
        download.settings.dotfilesHome = home.path
        for _ in 0..<5 {
            for _ in 0..<6 { try edit(source, names: ["a", ".b", ".c"], home, &random) }
            let query = "chunker=size-48&" + random.pick(Self.layouts)
            let root = try await store.add(FileTree(source, query))
            store.requests = []
            store.readLimit = random.pick([1, 2, 4, 1000])
            // It may be interrupted, or find a directory in its way.
            _ = try? await download.update(root, copy)
            store.readLimit = .max
            if random.pick([true, false, false]) { continue }
            try await download.update(root, copy, UpdateSettings(deletes: true))
            #expect(try read(copy) == read(source.path))
        }
        withExtendedLifetime(place) {}
    }

    @Test(arguments: UInt64(1)...4)
    func concurrentUpdatesLeaveOneOfTheirVersions(seed: UInt64) async throws {
        var random = Generator(state: seed)
        let (source, place) = (try TemporaryDirectory(), try TemporaryDirectory())
        let (store, copy) = (MemoryBlocks(), place.path + (seed.isMultiple(of: 2) ? "" : "/new"))
        var versions: [(root: CID, tree: Tree)] = []
        for _ in 0..<2 {
            for _ in 0..<20 { try edit(source, names: ["a", "b", "c", "d"], place, &random) }
            let root = try await store.add(FileTree(source, "chunker=size-16"))
            versions.append((root, try read(source.path)))
        }
        try await withThrowingDiscardingTaskGroup { group in
            for root in [0, 1, 1].map({ versions[$0].root }) {
                group.addTask {
                    try await TestDownload(store).update(root, copy, UpdateSettings(deletes: true))
                }
            }
        }
        #expect(versions.map(\.tree).contains(try read(copy)))
    }

    // MARK: The model

    private func isHidden(_ path: String) -> Bool { path.hasPrefix(".") || path.contains("/.") }

    /// `nil` if a directory is in the way.
    private func updated(_ local: Tree, to stored: Tree, _ update: UpdateSettings) -> Tree? {
        func isSpared(_ path: String) -> Bool {
            !update.deletes || !update.includesHidden && isHidden(path)
        }
        var result = stored
        for (path, node) in local where stored[path] == nil && isSpared(path) {
            result[path] = node
            var names = path.split(separator: "/").dropLast()
            while !names.isEmpty {
                let parent = names.joined(separator: "/")
                guard stored[parent] ?? .directory == .directory else { return nil }
                result[parent] = .directory
                names.removeLast()
            }
        }
        return result
    }

    private func differences(_ stored: Tree, _ local: Tree, includesHidden: Bool = false)
        -> [String]
    {
        Set(stored.keys).union(local.keys).filter {
            stored[$0] != local[$0] && (includesHidden || !isHidden($0))
        }
        .flatMap { path in
            let sides = [("missing", stored[path]), ("extra", local[path])].filter { $1 != nil }
            if sides.count == 2, sides.allSatisfy({ $1 != .directory }) {
                return ["content \(path)"]
            }
            return sides.map { "\($0) \(path)\($1 == .directory ? "/" : "")" }
        }.sorted()
    }

    // MARK: Files

    /// Removes a random path, changes a few of its bytes, or makes it a file, a symlink or a directory.
    private func edit(
        _ place: TemporaryDirectory, names: [String], _ outside: TemporaryDirectory,
        _ random: inout Generator
    ) throws {
        let files = FileManager.default
        let tree = try read(place.path)
        let parents = [""] + tree.filter { $1 == .directory }.keys.sorted().map { $0 + "/" }
        let name = random.pick(parents) + random.pick(names)
        let path = place.path + "/" + name
        if case .file(let text) = tree[name], random.pick([true, false]) {
            let start = random.pick(Array(0...text.count))
            let file = try #require(FileHandle(forWritingAtPath: path))
            try file.seek(toOffset: UInt64(start))
            try file.write(contentsOf: Data("edit\(random.next() % 100)".utf8))
            return try file.close()
        }
        if tree[name] != nil { try files.removeItem(atPath: path) }
        switch random.pick(Array(0..<8)) {
        case 0: break
        case 1:
            try files.createSymbolicLink(
                atPath: path,
                withDestinationPath: random.pick([outside.path, outside.path + "/a", "b"]))
        case 2, 3: try files.createDirectory(atPath: path, withIntermediateDirectories: false)
        default:
            let count = random.pick([0, 1, 10, 100])
            try place.write(
                name,
                (0..<count).map { _ in random.pick(["abcde", "12345", "\0\0\0\0\0"]) }.joined())
        }
    }

    private func read(_ root: String, prefix: String = "") throws -> Tree {
        var tree = Tree()
        for name in try FileManager.default.contentsOfDirectory(atPath: root) {
            let path = root + "/" + name
            var status = stat()
            try #require(lstat(path, &status) == 0)
            switch status.st_mode & S_IFMT {
            case S_IFLNK:
                tree[prefix + name] = .symlink(
                    try FileManager.default.destinationOfSymbolicLink(atPath: path))
            case S_IFIFO: tree[prefix + name] = .fifo
            case S_IFDIR:
                tree[prefix + name] = .directory
                tree.merge(try read(path, prefix: prefix + name + "/")) { first, _ in first }
            default:
                tree[prefix + name] = .file(
                    String(decoding: try Data(contentsOf: URL(filePath: path)), as: UTF8.self))
            }
        }
        return tree
    }
}
