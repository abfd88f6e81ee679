import Foundation
import Importer
import Multiformats
import PosixIO
import SeededRandom
import Testing

@testable import FileImport
@testable import IngestClient

/// Adds random trees that change, to a model of the service that interrupts the client.
///
/// `PROGRESS_SEEDS=500` runs more seeds, and `PROGRESS_SEED=N` only one.
struct KeptProgressTests {
    private static let seeds =
        environment("PROGRESS_SEED").flatMap { UInt64($0) }.map { [$0] }
        ?? Array(0..<(environment("PROGRESS_SEEDS").flatMap { UInt64($0) } ?? 8))

    @Test(arguments: seeds) func storedLeavesAreNotSentOrReadAgain(seed: UInt64) async throws {
        let scene = try Scene(seed: seed)
        for _ in 0..<Int.random(in: 1...4, using: &scene.random) {
            try await scene.attempt(interruptsAfter: Int.random(in: 1...60, using: &scene.random))
            try scene.changeSomething()
        }
        // If this attempt sees changes, its tree mixes several moments.
        scene.isChanging = Bool.random(using: &scene.random)
        if let plan = try await scene.attempt(interruptsAfter: .max) {
            try scene.checkFiles(of: plan)
        }

        scene.isChanging = false
        let plan = try #require(try await scene.attempt(interruptsAfter: .max))
        let expected = MemoryBlocks()
        #expect(try await plan.root.cid == expected.add(scene.tree))
        let stored = try scene.blocks(after: plan)
        #expect(expected.blocks.allSatisfy { stored[$0.key] == $0.value })
    }
}

/// A source, and the streams of a service that seals every few leaves.
private final class Scene: LeafStreams {
    private struct Interrupted: Error {}

    private static let shardBlockCount = 5
    private static let options = [
        "chunker=size-100&max-file-links=3", "chunker=size-100&raw-leaves=false",
        "chunker=size-100&layout=trickle", "chunker=size-100&max-directory-links=3",
        "chunker=rabin-32-64-128", "chunker=size-100&preserve-mtime=true",
    ]

    var random: SeededGenerator
    var isChanging = true
    let tree: FileTree
    private let place: TemporaryDirectory
    private let home: TemporaryDirectory
    private let workshop: ImportWorkshop
    /// The present files, and every content that a path has had.
    private var files: [String: [UInt8]] = [:]
    private var history: [String: [[UInt8]]] = [:]
    private var changedInAttempt: Set<String> = []
    /// The files that the last attempts have completed, and that have not changed since.
    private var hashed: Set<String> = []
    /// The end of the last leaf that was sent of each file that has not changed since.
    private var sentEnds: [String: Int] = [:]
    private var sealed: [CID: [UInt8]] = [:]
    private var unsealed: [CID: [UInt8]] = [:]
    private var leavesUntilInterruption = 0
    private var nameCount = 0

    let worthwhileByteCount = 0
    let sentByteCount: UInt64 = 0

    init(seed: UInt64) throws {
        random = SeededGenerator(seed: seed)
        place = try TemporaryDirectory()
        home = try TemporaryDirectory()
        workshop = try ImportWorkshop()
        tree = try FileTree(place, Self.options[Int(seed) % Self.options.count])
        for _ in 0..<20 { try write(newPath()) }
        // The journal begins to save after a few megabytes.
        let cache = try HashCache(tree.makeInput(), tree.options(), home: home.path)
        try FileSystem.makeDirectory(cache.directory)
        try FileSystem.saveFile(cache.journalPath, [])
    }

    // MARK: The client

    /// - Returns: `nil` if the attempt was interrupted, or a file changed while it was read.
    @discardableResult
    func attempt(interruptsAfter leafCount: Int) async throws -> VersionPlan? {
        try await waitUntilFilesAreOld()
        leavesUntilInterruption = leafCount
        changedInAttempt = []
        let unreadByteCount = try await storedByteCount()
        var input = try tree.makeInput()
        input.callOverlap = Bool.random(using: &random) ? .always : .never
        let writer = HashCacheWriter(try HashCache(input, tree.options(), home: home.path))
        defer { writer.close { Issue.record("\($0)") } }
        let done = Monitor<[String]>([])
        let log = EntryLog(cache: writer) { entry in
            guard entry.kind == .file else { return }
            let names = entry.path.drop { $0 != UInt8(ascii: "/") }.dropFirst()
            done.withLock { $0.append(String(decoding: names, as: UTF8.self)) }
        }
        let meter = ProgressMeter()
        let filter = BlockFilter(
            base: .none(scratch: workshop.scratch), streams: self, meter: meter,
            scratch: workshop.scratch)
        filter.inherited = .none(scratch: workshop.scratch)
        for cid in sealed.keys { try filter.inherited?.insert(cid) }
        let planner = VersionPlanner(
            try tree.options(), filter: filter, log: log, workshop: workshop)
        planner.usesJournal = true
        defer { hashed.formUnion(Set(done.withLock { $0 }).subtracting(changedInAttempt)) }
        do {
            let plan = try await planner.plan(input)
            if changedInAttempt.isEmpty {
                let skipped = meter.byteCount - meter.transferredByteCount
                #expect(skipped >= unreadByteCount)
            }
            return plan
        } catch  where error is Interrupted || error is FileChanged {
            unsealed = [:]
            return nil
        }
    }

    /// What an attempt must not read: the sealed leaves at the start of each file that was hashed.
    private func storedByteCount() async throws -> Int {
        var total = 0
        for path in hashed.union(sentEnds.keys) {
            var file = tree
            file.path += "/" + path
            let own = MemoryBlocks()
            func leaves(of cid: CID) throws -> [(cid: CID, byteCount: Int)] {
                let node = try UnixFSItem(cid, #require(own.blocks[cid])).node
                guard !node.links.isEmpty else { return [(cid, node.payload.count)] }
                return try node.links.flatMap { try leaves(of: $0.cid) }
            }
            let stored = try await leaves(of: own.add(file)).prefix { sealed[$0.cid] != nil }
            let hashedByteCount = hashed.contains(path) ? .max : sentEnds[path, default: 0]
            total += min(hashedByteCount, stored.reduce(0) { $0 + $1.byteCount })
        }
        return total
    }

    private func waitUntilFilesAreOld() async throws {
        for path in files.keys {
            while try FileSystem.loadStatus("\(place.path)/\(path)").flatMap({ FileStamp($0) })
                == nil
            {
                try await Task.sleep(for: .milliseconds(20))
            }
        }
    }

    // MARK: The service

    func open() {}

    func send(_ leaf: PlannedBlock, meter: ProgressMeter?) throws {
        #expect(sealed[leaf.cid] == nil && unsealed[leaf.cid] == nil, "a leaf was sent again")
        leavesUntilInterruption -= 1
        if leavesUntilInterruption == 0 { throw Interrupted() }
        unsealed[leaf.cid] = leaf.bytes
        noteSent(chunk: leaf.payload.withBytes { String(decoding: $0, as: UTF8.self) })
        if unsealed.count == Self.shardBlockCount { finish() }
        if isChanging, Int.random(in: 0..<25, using: &random) == 0 { try changeSomething() }
    }

    func finish() { sealed.merge(exchange(&unsealed, with: [:])) { first, _ in first } }

    /// Only a chunk of enough random digits identifies its file.
    private func noteSent(chunk: String) {
        guard chunk.count >= 32, chunk.allSatisfy(\.isNumber) else { return }
        for (path, content) in files where !changedInAttempt.contains(path) {
            if let range = content.firstRange(of: chunk.utf8) { sentEnds[path] = range.upperBound }
        }
    }

    func blocks(after plan: VersionPlan) throws -> [CID: [UInt8]] {
        try plan.committedBlocks().reduce(into: sealed) { $0[$1.cid] = $1.block }
    }

    /// Each stored file is as it was at some moment, and each file that was left out has changed.
    func checkFiles(of plan: VersionPlan) throws {
        let all = try blocks(after: plan)
        func item(_ cid: CID) throws -> UnixFSItem { try UnixFSItem(cid, #require(all[cid])) }
        func content(_ item: UnixFSItem, _ load: (CID) throws -> UnixFSItem) throws -> [UInt8] {
            try Array(item.block[item.node.payload])
                + item.node.links.flatMap { try content(load($0.cid), load) }
        }
        var found: Set<String> = []
        func visit(_ cid: CID, at path: String) throws {
            let entry = try item(cid)
            guard !entry.node.isFile else {
                found.insert(path)
                #expect(history[path]?.contains(try content(entry, item)) == true, "\(path)")
                return
            }
            for link in entry.node.links {
                // A link of a sharded directory begins with two digits.
                let name = link.name.dropFirst(entry.node.type == .directory ? 0 : 2)
                let parts = [path, String(decoding: name, as: UTF8.self)].filter { !$0.isEmpty }
                try visit(link.cid, at: parts.joined(separator: "/"))
            }
        }
        try visit(plan.root.cid, at: "")
        #expect(Set(files.keys).subtracting(found).isSubset(of: changedInAttempt))
    }

    // MARK: The source

    func changeSomething() throws {
        guard let path = files.keys.sorted().randomElement(using: &random) else { return }
        let location = "\(place.path)/\(path)"
        switch Int.random(in: 0..<4, using: &random) {
        case 0: try write(newPath())
        case 1: try write(path)
        case 2:
            try FileSystem.removeFile(location)
            note(nil, at: path)
        default:
            let other = path + "-renamed"
            try FileManager.default.moveItem(atPath: location, toPath: "\(place.path)/\(other)")
            note(files[path], at: other)
            note(nil, at: path)
        }
    }

    private func newPath() -> String {
        nameCount += 1
        return "d\(Int.random(in: 0..<4, using: &random))/f\(nameCount)"
    }

    /// Some files share their first chunks.
    private func write(_ path: String) throws {
        let count = Int.random(in: 0..<50, using: &random)
        let shared = Bool.random(using: &random) ? String(repeating: "same ", count: 50) : ""
        let text = shared + (0..<count).map { _ in "\(random.next())" }.joined()
        try place.write(path, text)
        note(Array(text.utf8), at: path)
    }

    private func note(_ content: [UInt8]?, at path: String) {
        files[path] = content
        if let content { history[path, default: []].append(content) }
        changedInAttempt.insert(path)
        hashed.remove(path)
        sentEnds[path] = nil
    }
}
