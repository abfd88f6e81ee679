import DatasetEditing
import Importer
import Multiformats
import SeededRandom
import Testing

struct EditSequenceTests {
    static let options: [ImportOptions] = [
        .with(.unixfsV0_2015) { ($0.hamtThreshold, $0.hamtFanout) = (120, 8) },
        .with(.unixfsV1_2025) { ($0.hamtThreshold, $0.hamtFanout) = (170, 16) },
        .with { ($0.hamtThreshold, $0.preserveMode, $0.preserveMtime) = (160, true, true) },
        .with { ($0.inline, $0.inlineLimit, $0.hamtThreshold, $0.hamtFanout) = (true, 100, 80, 8) },
        .with { ($0.hash, $0.hamtEstimation, $0.maxDirectoryLinks) = ("sha2-512", "disabled", 2) },
        .with { ($0.mode, $0.mtime, $0.hamtThreshold, $0.hamtFanout) = (0o640, 7, 1, 8) },
        .smallHAMTs,
    ]

    @Test(arguments: options.indices, 1...2 as ClosedRange<UInt64>)
    func everyEditGivesTheRootAndTotalsOfAFullImport(index: Int, seed: UInt64) async throws {
        var edits = RandomEdits(options: Self.options[index], seed: seed * 100 + UInt64(index))
        var root = try edits.store.importing([:], edits.options).cid
        for step in 0..<70 {
            let before = edits.tree
            guard let result = try await edits.applyOne(to: root) else { continue }
            let expected = try BlockStore().importing(edits.tree, edits.options)
            try #require(result.root == expected, "step \(step)")
            let (old, new) = (before.fileSizes, edits.tree.fileSizes)
            #expect(result.isChanged == (root != expected.cid))
            #expect(result.fileCountDelta == new.count - old.count, "step \(step)")
            #expect(result.fileByteCountDelta == new.reduce(0, +) - old.reduce(0, +))
            root = result.root.cid
        }
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func batchesKeepADeepHAMTCanonical(seed: UInt64) async throws {
        var random = SeededGenerator(seed: seed)
        let store = BlockStore()
        let file = try store.file("x")
        var (tree, root) = (Tree(), CID?.none)
        for keptShare in [0.9, 0.95, 0.5, 0.99, 0.02, 0.8, 0.0] {
            var changes: [PathChange] = []
            for name in Tree(fileCount: 200).keys.sorted() {
                let isKept = Double.random(in: 0..<1, using: &random) < keptShare
                guard isKept != (tree[name] != nil) else { continue }
                tree[name] = isKept ? .file("x") : nil
                changes.append(PathChange(path(name), isKept ? .put(file) : .remove))
            }
            root = try await store.apply(changes, to: root, .smallHAMTs).root.cid
            let expected = try BlockStore().importing(tree, .smallHAMTs).cid
            try #require(root == expected)
        }
    }

    @Test(arguments: ImportProfile.allCases)
    func aDirectoryCrossesTheRealThresholdInBothDirections(profile: ImportProfile) async throws {
        let (store, options) = (BlockStore(), ImportOptions.with(profile))
        // Names of 990 bytes: 256 entries reach the first threshold, 253 the second.
        let limit = profile == .unixfsV0_2015 ? 256 : 253
        let names = (0...limit).map { String(repeating: "n", count: 986) + "\(1000 + $0)" }
        var tree = Tree(uniqueKeysWithValues: names.map { ($0, .file("x")) })
        let above = try store.importing(tree, options).cid
        tree[names[0]] = nil
        let below = try store.importing(tree, options).cid
        let types = try [below, above].map { cid in
            try store.block(cid).withUnsafeBytes { try UnixFSNode(cid: cid, block: $0).type }
        }
        try #require(types == [.directory, .hamtShard])

        let put = PathChange(path(names[0]), .put(try store.file("x", options)))
        #expect(try await store.apply([put], to: below, options).root.cid == above)
        let removal = PathChange(path(names[0]), .remove)
        #expect(try await store.apply([removal], to: above, options).root.cid == below)
    }
}

/// Applies the same random edit to a model and, with the editor, to its root.
private struct RandomEdits {
    let store = BlockStore()
    let options: ImportOptions
    private(set) var tree = Tree()
    private var random: SeededGenerator

    init(options: ImportOptions, seed: UInt64) {
        self.options = options
        random = SeededGenerator(seed: seed)
    }

    /// - Returns: `nil` if both refuse the edit.
    mutating func applyOne(to root: CID) async throws -> EditResult? {
        var edited = tree
        let (target, existing) = (somePath(), tree.keys.sorted().randomElement(using: &random))
        let (store, options) = (store, options)
        let isValid: Bool
        let edit: () async throws -> EditResult
        switch (Int.random(in: 0..<10, using: &random), existing) {
        case (0...1, let path?):
            edited.remove(path)
            isValid = true
            edit = { try await store.apply([change(path, .remove)], to: root, options) }
        case (2...3, let from?):
            let moved = edited.subtree(from)
            edited.remove(from)
            isValid = edited.put(moved, at: target) && !target.hasPrefix(from + "/")
            edit = { try await store.move(from, to: target, in: root, options) }
        case (4...6, _):
            var source: Tree = ["": .directory(someMetadata())]
            for _ in 0..<5 { source.put(someLeaf(), at: somePath()) }
            let entry = try store.importing(source, options)
            let rooted = source.map { ($0.key.isEmpty ? "" : "/" + $0.key, $0.value) }
            isValid = edited.put(Tree(uniqueKeysWithValues: rooted), at: target)
            edit = { try await store.apply([change(target, .put(entry))], to: root, options) }
        default:
            let leaf = someLeaf()
            let entry = try store.importing(["": leaf], options)
            isValid = edited.put(leaf, at: target)
            edit = { try await store.apply([change(target, .put(entry))], to: root, options) }
        }
        guard isValid else {
            await #expect(throws: EditError.self) { try await edit() }
            return nil
        }
        tree = edited
        return try await edit()
    }

    private mutating func somePath() -> String {
        let names = ["a", "a.b", "b", "c", "d", "longer name"]
        let depth = Int.random(in: 1...2, using: &random)
        return (0..<depth).map { _ in names[Int.random(in: names.indices, using: &random)] }
            .joined(separator: "/")
    }

    private mutating func someLeaf() -> Node {
        let count = Int.random(in: 0..<8, using: &random)
        return count == 0 ? .symlink("t") : .file(String(repeating: "x", count: count * count * 4))
    }

    private mutating func someMetadata() -> EntryMetadata {
        guard Bool.random(using: &random) else { return .none }
        return EntryMetadata(
            mode: .random(in: 1...0o777, using: &random),
            mtime: UnixFSTime(seconds: .random(in: 1...1 << 30, using: &random)))
    }
}
