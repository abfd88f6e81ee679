import Foundation
import IngestAPI
import SeededRandom
import Testing

@testable import IngestServer
@testable import ingestd

/// With `delete`, a dataset gets the source's files and keeps its ignored ones. If they conflict, the
/// import commits nothing.
struct RepeatedImportTests {
    private typealias Tree = [String: String]

    /// Each with whether it matches a name, which is that of a directory or a file.
    private static let rules: [(String, @Sendable (Substring, Bool) -> Bool)] = [
        ("b", { name, _ in name == "b" }),
        ("b/", { name, isDirectory in name == "b" && isDirectory }),
        ("b%0A!b/", { name, isDirectory in name == "b" && !isDirectory }),
    ]

    @Test func aDeleteKeepsIgnoredFiles() async throws {
        let share = NSTemporaryDirectory() + "share-" + UUID().uuidString
        // A leftover directory does not affect other tests.
        defer { try? FileManager.default.removeItem(atPath: share) }
        try await InProcessAPI.run(settings: "import:\n  sources: file://\(share)/\n") { api in
            let worker = Task { [worker = api.daemon.api.imports.worker] in try await worker.run() }
            defer { worker.cancel() }
            for seed in UInt64(1)...25 { try await check(seed, in: "\(share)/\(seed)", api) }
        }
    }

    private func check(_ seed: UInt64, in directory: String, _ api: InProcessAPI) async throws {
        var random = SeededGenerator(seed: seed)
        let (old, new) = (tree("old", &random), tree("new", &random))
        let (rule, matches) = try #require(Self.rules.randomElement(using: &random))
        func isIgnored(_ path: String) -> Bool {
            let names = path.split(separator: "/")
            return names.indices.contains { matches(names[$0], $0 < names.count - 1) }
        }
        try write(old, to: directory + "/old")
        try write(new, to: directory + "/new")
        let first = try await run("name=s\(seed)", from: directory + "/old", api)
        let second = try await run(
            "name=s\(seed)&delete=true&ignore=\(rule)", from: directory + "/new", api)
        let story = "seed \(seed): \(old.keys.sorted()) to \(new.keys.sorted()), ignoring \(rule)"

        let kept = old.filter { isIgnored($0.key) }
        let expected = kept.merging(new.filter { !isIgnored($0.key) }) { $1 }
        let needed = expected.keys + new.keys.flatMap(directories).filter { !isIgnored($0 + "x") }
        let conflicts = expected.keys.contains { file in
            needed.contains { $0.hasPrefix(file + "/") }
        }
        #expect(second.state == (conflicts ? .incomplete : .done), "\(story)")
        let root = try await api.newestVersion(of: "s\(seed)").pin.root
        guard second.state == .done else { return #expect(root == first.root, "\(story)") }
        for path in Set(old.keys).union(new.keys) {
            let isDirectory = (needed + old.keys.flatMap(directories)).contains(path + "/")
            if expected[path] == nil, isDirectory { continue }
            let response = try await api.send(.get, "/ipfs/\(root)/\(path)")
            #expect(
                (response.status == 200 ? response.text : nil) == expected[path],
                "\(story): \(path)")
        }
    }

    /// With trailing slashes.
    private func directories(of path: String) -> [String] {
        path.indices.filter { path[$0] == "/" }.map { String(path[...$0]) }
    }

    private func tree(_ content: String, _ random: inout SeededGenerator, below prefix: String = "")
        -> Tree
    {
        var files: Tree = prefix.isEmpty ? ["z": content] : [:]
        for path in ["a", "b"].map({ prefix + $0 }) {
            switch Int.random(in: 0..<(prefix.count < 4 ? 4 : 2), using: &random) {
            case 0: break
            case 1: files[path] = content
            default: files.merge(tree(content, &random, below: path + "/")) { $1 }
            }
        }
        return files
    }

    private func write(_ tree: Tree, to directory: String) throws {
        for (path, content) in tree {
            let file = URL(fileURLWithPath: "\(directory)/\(path)")
            try FileManager.default.createDirectory(
                at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
            try Data(content.utf8).write(to: file)
        }
    }

    private func run(_ query: String, from directory: String, _ api: InProcessAPI) async throws
        -> ImportDocument
    {
        let started = try await api.send(
            .post, "/imports?target=/&\(query)", body: "file://\(directory)/")
        try #require(started.status == 202, "\(started.text)")
        var job = try JSONDecoder().decode(ImportDocument.self, from: Data(started.body))
        while !job.state.isFinal {
            try await Task.sleep(for: .milliseconds(10))
            job = try await api.send(.get, "/imports/\(job.id)").json(ImportDocument.self)
        }
        return job
    }
}
