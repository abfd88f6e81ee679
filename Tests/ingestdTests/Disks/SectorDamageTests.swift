import Foundation
import HTTPTypes
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import SeededRandom
import ShardPlanner
import ShardReading
import ShardStorage
import Testing

@testable import ClusterCore
@testable import ingestd

/// Corrupts sectors of a shard's files, alone and beside lost files, and compares the list of lost
/// files with what can be read.
struct SectorDamageTests {
    private static let seedsPerDaemon = 12
    /// Ranges, separated by commas. The single seeds damage replicas of a layer without an index: in a
    /// directory (32), in the head of a section (138), and outside the blocks (234, 442 and 843).
    private static let seeds =
        (ProcessInfo.processInfo.environment["DAMAGE_SEEDS"] ?? "1-8,32,138,234,442,843")
        .split(separator: ",").flatMap { range in
            let bounds = range.split(separator: "-").compactMap { UInt64($0) }
            return bounds[0]...bounds[bounds.count - 1]
        }

    @Test func theLostFilesAreThoseThatCannotBeReadAndTheirRemovalHeals() async throws {
        var lossCount = 0
        // Removed datasets stay restorable, so each seed would examine all earlier ones again.
        for start in stride(from: 0, to: Self.seeds.count, by: Self.seedsPerDaemon) {
            try await InProcessAPI.run(diskCount: 4) { api in
                for seed in Self.seeds[start...].prefix(Self.seedsPerDaemon) {
                    var trial = DamageTrial(api: api, seed: seed)
                    await #expect(throws: Never.self, "seed \(seed)") {
                        lossCount += try await trial.run()
                    }
                }
            }
        }
        #expect(lossCount > 0 || Self.seeds.count < 8, "no seed has lost a file")
    }

    @Test func sectorsThatDoNotOverlapLoseNothing() async throws {
        try await InProcessAPI.run(diskCount: 4) { api in
            for seed in Self.seeds.prefix(8) {
                var trial = DamageTrial(api: api, seed: seed, pattern: .staggered)
                let lossCount = try await trial.run()
                #expect(lossCount == 0, "seed \(seed)")
            }
        }
    }

    @Test func aBlockWhoseRowsAreCorruptInDifferentFragmentsIsRead() async throws {
        try await InProcessAPI.run(diskCount: 4) { api in
            var trial = DamageTrial(api: api, seed: 1)
            let files = ["large": trial.text(byteCount: 1 << 20)]
            let root = try await api.addTree(files, "name=data&erasure=2%2B1&chunker=size-1048576")
            let stored = try await trial.largestShard(of: root)
            try await trial.corrupt(stored[0], at: 100_000)
            try await trial.corrupt(stored[1], at: 400_000)
            #expect(try await api.send(.get, "/ipfs/data/large").text == files["large"])
        }
    }

    @Test(arguments: ["erasure=2%2B1", "replication=2"])
    func corruptHeadersLoseOnlyTheBlockInTheirSector(redundancy: String) async throws {
        try await InProcessAPI.run(diskCount: 4) { api in
            var trial = DamageTrial(api: api, seed: 1)
            let files = [
                "a": trial.text(byteCount: 50_000), "b": trial.text(byteCount: 10_000),
                "c": trial.text(byteCount: 150_000),
            ]
            let root = try await api.addTree(files, "name=data&" + redundancy)
            for file in try await trial.largestShard(of: root) {
                try await trial.corrupt(file, at: 0)
            }
            #expect(try await api.send(.get, "/ipfs/data/b").text == files["b"])
        }
    }

    @Test func aDatasetShowsItsOldestVerification() async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("content", to: "data")
            let pin = try #require(
                try await api.send(.get, "/catalog/data").json(CatalogEntry.self).latest?.pin)
            let written = try #require(pin.verifiedAt)
            #expect(written <= pin.created)
        }
        let start = Date(timeIntervalSince1970: 1_000_000)
        var round = ScrubRound().successor(at: start)
        #expect(round.verifiedSince == nil)
        round.endedAt = start + 60
        let next = round.successor(at: start + 86_400)
        #expect(next.verifiedSince == start)
        #expect(!next.progress(at: start + 2 * 86_400, period: .seconds(86_400)).isOverdue)
        #expect(next.progress(at: start + 4 * 86_400, period: .seconds(86_400)).isOverdue)
    }
}

private struct DamageTrial {
    struct StoredFile {
        let holder: PeerID
        let cid: CID
        let generation: Int
        let path: String
        let byteCount: Int
    }

    enum Pattern {
        case random
        /// Each file has a bad sector in a different one of some consecutive pages.
        case staggered
    }

    private enum Origin: CaseIterable { case firstVersion, laterVersion, draft }

    private let api: InProcessAPI
    private let name: String
    private let pattern: Pattern
    private var random: SeededGenerator

    init(api: InProcessAPI, seed: UInt64, pattern: Pattern = .random) {
        self.api = api
        self.pattern = pattern
        name = "seed-\(seed)"
        random = SeededGenerator(seed: seed)
    }

    /// - Returns: The number of lost files.
    mutating func run() async throws -> Int {
        let files = makeFiles()
        let origin = Origin.allCases.randomElement(using: &random)!
        let stored = try await largestShard(of: try await store(files, as: origin))
        switch pattern {
        case .random: try await damage(stored)
        case .staggered: try await stagger(stored)
        }
        let bucket = origin == .draft ? "/drafts/unavailable?name=\(name)&draft=job&" : nil
        let root = try await api.newestVersion(of: name).pin.root
        let listed = try await api.send(
            .get, (bucket ?? "/pins/\(root)/unavailable?") + "lost=true"
        )
        .lines(UnavailableFile.self).map(\.path)
        if origin == .draft {
            // Without its list of paths, a write has no file to salvage.
            if listed.contains("") { return 0 }
            try await api.edit("/drafts/commit?name=\(name)&draft=job")
        }
        let lost = try await unreadable(of: files)
        if listed == [""] {
            // Without its root directory, a version has no path that could be kept.
            #expect(lost.count == files.count, "\(name)")
            try await api.perform(.delete, "/catalog/\(name)?keep-for=none")
            return lost.count
        }
        // A directory whose node is lost stands for its files, whose names are unknown.
        let covered = listed.flatMap { path in
            files.keys.filter { $0 == path || $0.hasPrefix(path + "/") }
        }
        #expect(Set(covered) == lost, "\(name)")
        if !lost.isEmpty {
            let paths = listed.map { "&path=\($0)" }.joined()
            try await api.edit("/edits/remove?name=\(name)" + paths)
        }
        api.daemon.peer.log.info("\(name), \(origin): removed \(listed)")
        try await heal()
        // The salvaged files no longer depend on the damaged shard.
        for file in stored where FileManager.default.fileExists(atPath: file.path) {
            try await wipe(file)
        }
        #expect(try await unreadable(of: files) == lost, "\(name)")
        try await api.perform(.delete, "/catalog/\(name)?keep-for=none")
        return lost.count
    }

    mutating func text(byteCount: Int) -> String {
        var bytes: [UInt8] = []
        while bytes.count < byteCount {
            bytes += String(random.next(), radix: 36).utf8
            bytes += repeatElement(UInt8(ascii: " "), count: 24)
        }
        return String(decoding: bytes.prefix(byteCount), as: UTF8.self)
    }

    private mutating func makeFiles() -> [String: String] {
        var files: [String: String] = [:]
        for number in 0..<Int.random(in: 6...24, using: &random) {
            let byteCount = Int.random(in: 10_000...70_000, using: &random)
            files["d\(number % 3)/f\(number)"] = text(byteCount: byteCount)
        }
        return files
    }

    /// - Returns: The root of a version, or the name of a draft's dataset.
    private mutating func store(_ files: [String: String], as origin: Origin) async throws -> String
    {
        let redundancy = [
            "erasure=2%2B1", "erasure=3%2B1", "erasure=2%2B2", "replication=1", "replication=2",
        ].filter { pattern == .random || $0 != "replication=1" }
        let options = [
            "name=\(name)", redundancy.randomElement(using: &random)!,
            "compress=\(Bool.random(using: &random))",
            "chunker=size-\([4096, 16_384, 262_144].randomElement(using: &random)!)",
        ].joined(separator: "&")
        if origin == .firstVersion { return try await api.addTree(files, options) }
        try await api.addTree(["first": name], options)
        try await api.put(files, "name=\(name)&target=/" + (origin == .draft ? "&draft=job" : ""))
        return origin == .draft ? name : try await api.newestVersion(of: name).pin.root
    }

    /// The replicas, or the fragments by number.
    func largestShard(of subject: String) async throws -> [StoredFile] {
        let storage = api.daemon.peer.storage
        return try await api.daemon.peer.driver.read { state in
            let dataset = state.datasets(named: subject).first
            let layouts =
                try dataset.map { state.userDrafts(of: $0.id).flatMap(\.writes).map(\.id) }
                ?? [#require(state.root(CID(subject))).upload]
            let shards = layouts.flatMap(state.layers(of:)).flatMap { state.shards(ofUpload: $0) }
            let largest = try #require(
                shards.max { $0.description.fileByteCount < $1.description.fileByteCount })
            return try state.files(of: largest).flatMap { file in
                try file.copies.map { copy in
                    let store = try #require(storage.disks[copy.peer]).store
                    let path = store.copies(of: file.description.cid).compactMap(store.path(of:))
                    return StoredFile(
                        holder: copy.peer, cid: file.description.cid, generation: copy.generation,
                        path: try #require(path.first), byteCount: copy.fileByteCount)
                }
            }
        }
    }

    /// Damages files until the shard has too few intact ones, and sometimes one more.
    private mutating func damage(_ files: [StoredFile]) async throws {
        let column = Int.random(in: 0..<files[0].byteCount, using: &random)
        for file in files.shuffled(using: &random) {
            let strength = try await api.daemon.peer.driver.read { state in
                let shard = state.shard(file.cid)?.fragmentOf?.shard ?? file.cid
                return state.shard(shard).map { state.strength(of: $0) } ?? 0
            }
            if strength == 0, Bool.random(using: &random) { return }
            switch Int.random(in: 0..<3, using: &random) {
            case 0 where strength > 1: try await wipe(file)
            case 1: try await corrupt(file, at: .random(in: 0..<file.byteCount, using: &random))
            default: try await corrupt(file, at: column)
            }
        }
    }

    private mutating func stagger(_ files: [StoredFile]) async throws {
        let start = Int.random(in: 0..<files[0].byteCount - files.count * 4096, using: &random)
        for (number, file) in files.shuffled(using: &random).enumerated() {
            try await corrupt(file, at: start + number * 4096)
        }
    }

    func corrupt(_ file: StoredFile, at offset: Int) async throws {
        let start = offset / 512 * 512
        try await change(file) {
            try $0.seek(toOffset: UInt64(start))
            try $0.write(contentsOf: Data(repeating: 0xee, count: min(512, file.byteCount - start)))
        }
    }

    private func wipe(_ file: StoredFile) async throws {
        try await change(file) { try $0.truncate(atOffset: 0) }
    }

    /// Also marks the file, as the scrub would.
    private func change(_ file: StoredFile, _ body: (FileHandle) throws -> Void) async throws {
        try FileManager.default.setAttributes([.posixPermissions: 0o600], ofItemAtPath: file.path)
        let handle = try #require(FileHandle(forWritingAtPath: file.path))
        try body(handle)
        try handle.close()
        // This closes the file, so that its header is read again as after a restart.
        api.daemon.peer.storage.disks[file.holder]?.store.noteFailure(
            ShardFileError.gone(path: file.path),
            reading: ShardCopyID(shard: file.cid, generation: file.generation))
        try await api.daemon.peer.driver.appendPersistently(
            .markDamaged(file.holder, shard: file.cid, generation: file.generation),
            logger: api.daemon.peer.log)
    }

    private func unreadable(of files: [String: String]) async throws -> Set<String> {
        var lost: Set<String> = []
        for (path, content) in files {
            // A download that fails after its start throws.
            let reply = try? await api.send(.get, "/ipfs/\(name)/\(path)")
            if reply?.status == 200 { #expect(reply?.text == content) } else { lost.insert(path) }
        }
        return lost
    }

    private func heal() async throws {
        let root = try CID(await api.newestVersion(of: name).pin.root)
        let peer = api.daemon.peer
        let worker = LostShardRemover(
            peer.commits, reader: api.daemon.reader, budget: RepairBudget(bytesPerSecond: nil),
            interval: .milliseconds(2))
        try await withThrowingTaskGroup(of: Void.self) { group in
            defer { group.cancelAll() }
            group.addTask { try await worker.run() }
            try await peer.driver.wait(atMost: .seconds(60)) {
                $0.health(ofRoot: root) == .healthy
            }
        }
        #expect(try await peer.driver.read { $0.health(ofRoot: root) } == .healthy, "\(name)")
    }
}
