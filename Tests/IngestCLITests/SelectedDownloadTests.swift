import Multiformats
import PosixIO
import Testing

@testable import FileImport
@testable import IngestClient
@testable import ingest_cli

struct SelectedDownloadTests {
    private static let files = [
        "a.csv", "b.tmp", "raw/c.csv", "raw/d.tmp", "raw/old/e.csv", "z/raw",
    ]
    private static let layouts = [
        "", "raw-leaves=false", "chunker=size-4", "max-directory-links=2&max-hamt-fanout=8",
    ]

    private let source: TemporaryDirectory
    private let target: TemporaryDirectory
    private let store = MemoryBlocks()

    init() throws {
        source = try TemporaryDirectory()
        target = try TemporaryDirectory()
        for (number, name) in Self.files.enumerated() {
            try source.write(name, String(repeating: "<\(number)=>", count: 3))
        }
    }

    private func selection(_ include: String, _ exclude: String) -> EntrySelection {
        let rules = [include, exclude].map { text in
            IgnoreRules(lines: text.split(separator: " ").map { Array($0.utf8) })
        }
        return EntrySelection(included: rules[0], excluded: rules[1])
    }

    private func restore(
        _ root: CID, _ selection: EntrySelection, meter: ProgressMeter = ProgressMeter()
    ) async throws {
        store.requests = []
        try await TestDownload(store, resumes: true, selection: selection, meter: meter)
            .restoreEntries(root, into: target.path)
    }

    @Test(
        arguments: [
            ("", "*.tmp", "a.csv raw raw/c.csv raw/old raw/old/e.csv z z/raw"),
            ("*.csv", "", "a.csv raw raw/c.csv raw/old raw/old/e.csv"),
            ("*.csv", "old", "a.csv raw raw/c.csv"),
            ("raw/", "", "raw raw/c.csv raw/d.tmp raw/old raw/old/e.csv"),
            ("/raw !old", "", "raw raw/c.csv raw/d.tmp"),
            ("/raw/*/*.csv", "", "raw raw/old raw/old/e.csv"), ("nothing", "", ""),
        ], layouts)
    func onlySelectedFilesAreDownloadedAndCounted(
        patterns: (include: String, exclude: String, saved: String), layout: String
    ) async throws {
        let root = try await store.add(FileTree(source, layout))
        let (item, meter) = (try UnixFSItem(root, store.block(root)), ProgressMeter())
        let selection = selection(patterns.include, patterns.exclude)
        try await restore(root, selection, meter: meter)
        meter.totalByteCount = item.cumulativeByteCount
        let streams = try Streams(store, count: 8, keepsGoing: false, meter: ProgressMeter())
        await SelectionSurvey(TreeTraversal(streams: streams, selection: selection), meter: meter)
            .run(from: item)

        #expect(target.names.joined(separator: " ") == patterns.saved)
        #expect(meter.byteCount == meter.totalByteCount)
        for (number, name) in Self.files.enumerated() {
            let isRead = store.cids(containing: "<\(number)=>").contains(
                where: store.requests.contains)
            #expect(isRead == target.names.contains(name), "\(name)")
            if isRead { #expect(target.text(name) == source.text(name)) }
        }
    }

    @Test(arguments: ["raw", "raw/", "/raw/old", "*.csv !c.csv", "raw/** !raw/old", "* !*/ !*.tmp"])
    func excludeOmitsWhatAddIgnores(patterns: String) async throws {
        var ignoring = try FileTree(source, "")
        ignoring.ignorePatterns = patterns.split(separator: " ").map(String.init)
        try await restore(await store.add(FileTree(source, "")), selection("", patterns))
        #expect(try await store.add(FileTree(target, "")) == store.add(ignoring))
    }

    @Test func patternsMayChangeBetweenResumedRuns() async throws {
        let root = try await store.add(FileTree(source, ""))
        let last = try #require(store.cids(containing: "<5=>").first)
        store.blocks[last] = nil
        await #expect(throws: VerificationError.self) { try await restore(root, EntrySelection()) }
        try await restore(root, selection("*.csv", "old"))
        #expect(target.names == ["a.csv", "raw", "raw/c.csv"])
        try await restore(root, selection("", "z"))
        #expect(target.names == source.names.filter { !$0.hasPrefix("z") })
        #expect(!store.cids(containing: "<0=>").contains(where: store.requests.contains))
    }

    @Test(arguments: layouts)
    func rulesThatMatchNothingAreKnown(layout: String) async throws {
        let selection = selection("/raw /raw/old/e.csv /test.csv a.csv/ *.tmp", "*.tmp *.bak")
        try await restore(await store.add(FileTree(source, layout)), selection)
        #expect(selection.unmatchedIncludes == [2, 3, 4])
        #expect(selection.unmatchedExcludes == [1])
    }

    @Test func aListedPathCostsOnlyTheNodesOnItsWay() async throws {
        for number in 0..<200 { try source.write("flat/scan[\(number)].tif", "\(number)") }
        let root = try await store.add(FileTree(source, "max-directory-links=8&max-hamt-fanout=8"))
        var rules = IgnoreRules()
        rules.add(path: [Array("flat".utf8), Array("scan[17].tif".utf8)])
        try await restore(root, EntrySelection(included: rules))
        #expect(target.names == ["flat", "flat/scan[17].tif"])
        #expect(store.requests.count < 10)
    }

    @Test func aFewExcludedFilesDoNotCostARequestForEveryOther() async throws {
        for number in 0..<100 {
            try source.write("many/\(number).\(number < 5 ? "tmp" : "csv")", "\(number)")
        }
        let root = try await store.add(FileTree(source, ""))
        try await restore(root, selection("/many", "*.tmp"))
        #expect(target.names.count == 96 && store.requestCount < 10)
    }

    @Test func wrongSizesInLinksDoNotOverflowTheMeter() {
        let meter = ProgressMeter()
        meter.totalByteCount = 10
        for _ in 0..<3 { meter.skip(.max) }
        meter.add(1)
        #expect(meter.byteCount > 0 && meter.plausibleTotalByteCount == nil)
    }
}
