import DatasetEditing
import Importer
import Multiformats
import Spill
import Synchronization

/// Blocks in memory. It counts reads, so that tests can bound the cost of an operation.
final class BlockStore: BlockSource {
    struct Missing: Error {
        let cid: CID
    }

    private let blocks = Mutex<[CID: [UInt8]]>([:])
    private let reads = Mutex(0)

    /// A reader with an empty cache.
    var reader: TreeReader { TreeReader(self, cache: TreeCache(scratch: MemoryScratch())) }

    func block(_ cid: CID) throws -> [UInt8] {
        reads.withLock { $0 += 1 }
        guard let block = blocks.withLock({ $0[cid] }) else { throw Missing(cid: cid) }
        return block
    }

    func store(_ cid: CID, _ block: [UInt8]) { blocks.withLock { $0[cid] = block } }

    func readCount(during body: () async throws -> Void) async throws -> Int {
        let before = reads.withLock { $0 }
        try await body()
        return reads.withLock { $0 } - before
    }

    func run(_ changes: [PathChange], nodeByteCount: Int = 100) async throws -> CID {
        var writer = RunWriter(nodeByteCount: nodeByteCount)
        for change in ChangeBatch(changes).changes { try await writer.append(change, emit: store) }
        return try await writer.finish(emit: store).root
    }

    func file(_ text: String, _ options: ImportOptions = .with()) throws -> TreeEntry {
        try importing(["": .file(text)], options)
    }

    /// A full import: the reference for every edit. The path "" is the root.
    func importing(_ tree: Tree, _ options: ImportOptions = .with()) throws -> TreeEntry {
        var importer = try TreeImporter(options: options, scratch: MemoryScratch())
        if tree[""] == nil { try importer.addDirectory(.cleaning(Array("root".utf8)), .none) }
        for (path, node) in tree.sorted(by: { $0.key < $1.key }) {
            let place = try ImportPath.cleaning(Array("root/\(path)".utf8))
            switch node {
            case .directory(let metadata): try importer.addDirectory(place, metadata)
            case .symlink(let target):
                try importer.addSymlink(place, target: Array(target.utf8), .none)
            case .file(let text):
                try importer.beginFile(place, .none)
                _ = try Array(text.utf8).withUnsafeBytes { try importer.endFile(.payload($0)) }
            }
        }
        let root = try importer.finish()
        for case .block(let cid, let block) in importer.takeOutput() { store(cid, block) }
        return TreeEntry(root)
    }

    func apply(
        _ changes: [PathChange], to root: CID?, _ options: ImportOptions = .with(),
        conflicts: TreeEditor.Conflicts = .refuse
    ) async throws -> EditResult {
        try await TreeEditor(reader: reader, options: options, conflicts: conflicts)
            .apply(ChangeBatch(changes).source, to: root, emit: store)
    }

    func move(_ from: String, to: String, in root: CID, _ options: ImportOptions = .with())
        async throws -> EditResult
    {
        try await TreeEditor(reader: reader, options: options, conflicts: .refuse)
            .move(path(from), to: path(to), in: root, emit: store)
    }
}

enum Node: Equatable {
    case file(String)
    case symlink(String)
    case directory(EntryMetadata = .none)

    var isDirectory: Bool {
        if case .directory = self { true } else { false }
    }
}

/// The model of a tree: nodes by path.
typealias Tree = [String: Node]

extension Tree {
    /// Files named `file-0`, `file-1` and so on, with equal content.
    init(fileCount: Int, prefix: String = "file-") {
        self.init(uniqueKeysWithValues: (0..<fileCount).map { ("\(prefix)\($0)", .file("x")) })
    }

    var fileSizes: [Int] {
        values.compactMap { if case .file(let text) = $0 { text.utf8.count } else { nil } }
    }

    func subtree(_ root: String) -> Tree {
        Tree(
            uniqueKeysWithValues: compactMap { path, node in
                guard path == root || path.hasPrefix(root + "/") else { return nil }
                return (String(path.dropFirst(root.count)), node)
            })
    }

    mutating func remove(_ root: String) {
        for path in subtree(root).keys { self[root + path] = nil }
    }

    /// Puts a node and creates its parents. Directories merge, and the node wins every conflict.
    ///
    /// - Returns: Whether there was no conflict.
    @discardableResult
    mutating func put(_ node: Node, at target: String) -> Bool {
        var fits = true
        for ancestor in path(target).ancestors.dropFirst().map(\.description)
        where self[ancestor]?.isDirectory != true {
            fits = fits && self[ancestor] == nil
            self[ancestor] = .directory()
        }
        let old = self[target]
        if !node.isDirectory { remove(target) }
        if node != .directory() || old?.isDirectory != true { self[target] = node }
        return fits && (old == nil || old?.isDirectory == node.isDirectory)
    }

    /// Puts the result of `subtree`.
    mutating func put(_ subtree: Tree, at target: String) -> Bool {
        subtree.sorted { $0.key < $1.key }.map { put($0.value, at: target + $0.key) }
            .allSatisfy { $0 }
    }
}

func path(_ text: String) -> EditPath {
    do { return try EditPath(parsing: text) } catch { preconditionFailure("\(error)") }
}

func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }

extension ImportOptions {
    static func with(
        _ profile: ImportProfile = .unixfsV1_2025, _ change: (inout Overrides) -> Void = { _ in }
    ) -> ImportOptions {
        var overrides = Overrides()
        change(&overrides)
        do { return try ImportOptions(profile: profile, overrides: overrides) } catch {
            preconditionFailure("\(error)")
        }
    }

    /// Directories with more than three entries are HAMTs, and soon have several levels.
    static let smallHAMTs = with { ($0.maxDirectoryLinks, $0.hamtFanout) = (3, 8) }
}

extension ChangeSource {
    func all() async throws -> [PathChange] {
        var (source, changes) = (self, [PathChange]())
        while let change = try await source.next() { changes.append(change) }
        return changes
    }
}

/// The message of the `EditError` that `body` throws.
func refusal(_ body: () async throws -> Void) async throws -> String? {
    do { try await body() } catch let error as EditError { return error.description }
    return nil
}

func change(_ target: String, _ action: PathChange.Action) -> PathChange {
    PathChange(path(target), action)
}
