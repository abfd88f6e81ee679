import Importer
import IngestAPI
import Multiformats
import Testing

@testable import FileImport
@testable import IngestClient
@testable import ingest_cli

/// The requests that reading a tree takes.
struct TreeBatchTests {
    enum Shape: CaseIterable {
        /// One sharded directory of 300 files.
        case flat
        /// 243 files below five levels of three directories each.
        case deep

        var names: [String] {
            switch self {
            case .flat: (0..<300).map { "\($0)" }
            case .deep:
                (0..<243).map { number in
                    [81, 27, 9, 3, 1].map { "\(number / $0 % 3)/" }.joined() + "\(number)"
                }
            }
        }
    }

    private static let layout = "raw-leaves=false&max-directory-links=8&max-hamt-fanout=8"

    private let source: TemporaryDirectory
    private let target: TemporaryDirectory
    private let store = MemoryBlocks()

    init() throws {
        source = try TemporaryDirectory()
        target = try TemporaryDirectory()
    }

    private func add(_ names: [String], marked mark: String = "") async throws -> CID {
        for name in names { try source.write(name, "<\(name)\(mark)>") }
        defer { store.requests = [] }
        return try await store.add(FileTree(source, Self.layout))
    }

    /// The blocks on the longest path from `cid`.
    private func depth(of cid: CID) throws -> Int {
        let links = try DagPBNode(decoding: #require(store.blocks[cid])).links
        return try 1 + (links.map { try depth(of: $0.cid) }.max() ?? 0)
    }

    private func listTree(_ root: CID, recursive: Bool = true) async throws -> [TreeEntry] {
        var entries: [TreeEntry] = []
        try await TestDownload(store).open(root).listTree(name: [], recursive: recursive) {
            entries.append($0)
        }
        return entries
    }

    private func entries(of root: CID) async throws -> [DirectoryEntry] {
        var entries: [DirectoryEntry] = []
        try await TreeBatches(store).forEachEntry(of: root, block: store.block(root)) {
            entries.append($0)
        }
        return entries
    }

    private func storedOrder(of root: CID) throws -> [DirectoryEntry] {
        var walk = DirectoryWalk(root: root)
        var entries: [DirectoryEntry] = []
        while true {
            switch try walk.next() {
            case .needBlock(let cid):
                let block = try #require(store.blocks[cid])
                try block.withUnsafeBytes { try walk.supply($0, for: cid) }
            case .entry(let entry): entries.append(entry)
            case .done: return entries
            }
        }
    }

    @Test func aDirectoryTakesOneRequestForEachLevel() async throws {
        let root = try await add(Shape.flat.names)
        #expect(try await entries(of: root) == storedOrder(of: root))
        #expect(try store.requestCount == depth(of: root) - 1)
    }

    @Test(arguments: [0, 1, 7])
    func shortResponsesAndRefusalsDoNotChangeTheOrder(partLimit: Int) async throws {
        let root = try await add(Shape.flat.names)
        store.partLimit = partLimit
        #expect(try await entries(of: root) == storedOrder(of: root))
    }

    @Test(arguments: Shape.allCases)
    func aRecursiveListingTakesOneRequestForEachLevel(shape: Shape) async throws {
        let root = try await add(shape.names)
        let files = try await listTree(root).filter { $0.kind == .file }
        #expect(files.map { "\(RawPath(names: $0.path))" }.sorted() == shape.names.sorted())
        #expect(try store.requestCount == depth(of: root))
    }

    @Test(arguments: Shape.allCases)
    func aDiffTakesOneRequestForEachLevel(shape: Shape) async throws {
        let old = try await add(shape.names)
        let changed = shape.names.filter { $0.hasSuffix("7") }
        let new = try await add(changed, marked: "new")
        var paths: [String] = []
        try await TreeDiff.compare(old, new, reading: TreeBatches(store)) {
            paths.append("\(RawPath(names: $0.path))")
        }
        #expect(paths.sorted() == changed.sorted())
        #expect(try store.requestCount <= depth(of: new))
    }

    @Test(arguments: Shape.allCases)
    func aPatternTakesOneRequestForEachLevel(shape: Shape) async throws {
        let root = try await add(shape.names)
        let selection = EntrySelection(included: IgnoreRules(lines: [Array("*7".utf8)]))
        try await TestDownload(store, selection: selection).restoreEntries(root, into: target.path)
        let saved = target.names.filter { target.text($0) == "<\($0)>" }
        #expect(saved == shape.names.filter { $0.hasSuffix("7") }.sorted())
        #expect(try store.requestCount <= depth(of: root))
    }

    @Test(arguments: Shape.allCases)
    func aLocalComparisonTakesOneRequestForEachLevel(shape: Shape) async throws {
        let root = try await add(shape.names)
        #expect(try await TestDownload(store).differences(root, source.path).isEmpty)
        #expect(try store.requestCount <= depth(of: root))
    }

    @Test func aCorruptBlockInABatchFailsOnlyItsOwnStep() async throws {
        let root = try await add(Shape.flat.names)
        store.blocks[try #require(store.cids(containing: "<17>").first)]?[8] ^= 1
        await #expect(throws: VerificationError.self) { try await listTree(root) }
        let unknown = try await listTree(root, recursive: false).filter { $0.kind == .unknown }
        #expect(unknown.map(\.path) == [[Array("17".utf8)]])
    }

    @Test func aCorruptPartOfADirectoryIsNotListed() async throws {
        let root = try await add(Shape.flat.names)
        let part = try DagPBNode(decoding: #require(store.blocks[root])).links[3].cid
        store.blocks[part]?[8] ^= 1
        await #expect(throws: VerificationError.self) { try await entries(of: root) }
    }

    /// Every step needs the same block of 1 MiB, as in a directory with many links to one child.
    @Test func aGroupLoadsOnlySoMuchAheadOfTheWalk() async throws {
        struct Step: TreeStep {
            let needs: [BlockList.Item]
            func children(_ parts: [BlockList.Part]) -> [Step] { [] }
        }
        let block = [UInt8](repeating: 1, count: 1 << 20)
        let cid = try BlockHasher(.sha2_256).cid(version: .v1, codec: .raw, block)
        store.blocks[cid] = block
        let pending = PendingStep.grouping((0..<100).map { _ in Step(needs: [.init(cid)]) })
        #expect(try await TreeBatches(store).open(pending[99]).parts == [.block(block)])
        let group = try #require(pending[0].place?.group)
        #expect((0..<100).count(where: group.isLoaded) == 4)
    }

    @Test func aResponseMustNotAbbreviateABlockThatWasRequestedCompletely() throws {
        let cid = try BlockHasher(.sha2_256).cid(version: .v1, codec: .dagPB, [1])
        var response: [UInt8] = []
        BlockList.append(.leaf(prefix: []), toResponse: &response)
        for body in [response, []] {
            #expect(throws: ByteCursorError.self) {
                try body.withUnsafeBytes { try BlockList.decodeResponse($0, to: [.init(cid)]) }
            }
        }
    }
}
