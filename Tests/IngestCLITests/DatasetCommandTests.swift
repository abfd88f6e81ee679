import IngestAPI
import IngestClient
import Testing

@testable import ingest_cli

struct DatasetCommandTests {
    private static let root = "bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku"
    private let unknown = ClientError.refused(ErrorDocument(.pinNotFound, "no version 9"))

    private func resolution(name: String, path: String = "") -> ResolutionDocument {
        var found = ResolutionDocument(root: Self.root)
        (found.name, found.owner, found.version, found.path) = (name, "0a1b2c3d", 7, path)
        return found
    }

    private func version(kept: Bool? = nil, reasons: [String]? = nil) -> CatalogVersion {
        var version = CatalogVersion(
            version: 7,
            pin: DatasetDocument(
                root: Self.root, name: "photos", created: WallTime(seconds: 0),
                redundancy: RedundancyDocument(erasure: "4+2"), health: "healthy",
                shards: .init(total: 1, unavailable: 0, underReplicated: 0, overReplicated: 0)))
        (version.kept, version.reasons) = (kept, reasons)
        return version
    }

    // MARK: Arguments

    @Test func aReferenceAddressesTheVersionThatTheServiceResolved() async throws {
        let target = try await DatasetTarget(
            "photos@paper", owner: nil, resolve: { resolution(name: "photos") }, lookUp: { _ in })
        #expect(target.dataset == DatasetAddress("photos", owner: "0a1b2c3d"))
        #expect(target.version == "7")
    }

    @Test func anExactNameWithAnAtSignAddressesTheWholeDataset() async throws {
        let target = try await DatasetTarget(
            "photos@7", owner: nil, resolve: { resolution(name: "photos@7") }, lookUp: { _ in })
        #expect(target.dataset.name == "photos@7" && target.version == nil)
    }

    @Test func anUnknownVersionNeverAddressesTheWholeDataset() async {
        await #expect(throws: unknown) {
            try await DatasetTarget(
                "photos@9", owner: nil, resolve: { throw unknown },
                lookUp: { _ in throw ClientError.refused(ErrorDocument(.pinNotFound, "none")) })
        }
    }

    @Test func setSendsOnlyTheSpecifiedOptions() throws {
        let command = try DatasetCommand.Configure.parse([
            "photos", "--keep-daily", "0", "--shard-size", "1MiB", "--unset-metadata", "a",
        ])
        #expect(
            QueryString.encode(try command.changes())
                == "unset=meta-a&keep-daily=0&shard-size=1048576")
    }

    @Test(arguments: [("auto", "replication=auto"), ("2", "replication-min=2&replication-max=2")])
    func copiesIsANumberOrAuto(value: String, query: String) throws {
        let command = try DatasetCommand.Configure.parse(["photos", "--copies", value])
        #expect(QueryString.encode(try command.changes()) == query)
    }

    @Test(arguments: [["many"], ["0"], ["auto", "--rmin", "2"]])
    func otherCopiesAreRefused(words: [String]) {
        #expect(throws: (any Error).self) {
            try DatasetCommand.Configure.parse(["photos", "--copies"] + words)
        }
    }

    // MARK: Names

    @Test(arguments: ["photos/", "lab/raw", "ipfs/x", root])
    func aNameThatMeansSomethingElseGetsAWarning(name: String) async {
        let message = await NameWarning.message(for: name) { _ in resolution(name: "other") }
        #expect(message?.contains("'\(name)@latest'") == true)
    }

    @Test func anAmbiguousNameGetsAWarning() async {
        let message = await NameWarning.message(for: "lab/raw") { _ in
            throw ClientError.refused(ErrorDocument(.ambiguousReference, "two meanings"))
        }
        #expect(message != nil)
    }

    @Test(arguments: ["photos", "lab/raw"])
    func aNameThatMeansItsDatasetGetsNoWarning(name: String) async {
        #expect(await NameWarning.message(for: name) { resolution(name: $0) } == nil)
    }

    @Test(arguments: [
        ("set@paper", true), ("set@9", true), ("set--paper", true), ("set--1", true),
        ("set--latest", true), ("set--backup", false), ("me@host", false), ("set@", false),
    ])
    func aNameThatHidesAVersionGetsAWarning(name: String, isHiding: Bool) async {
        var entry = CatalogEntry(name: "set", created: .zero)
        entry.tags = ["paper": 1]
        let message = await NameWarning.hiddenVersionMessage(for: name) {
            $0 == "set" ? entry : nil
        }
        #expect((message != nil) == isHiding)
    }

    @Test func aVersionWithOnlyEmptyFilesGetsAWarning() {
        var (previous, next) = (version(), version())
        (previous.pin.files, previous.pin.logicalBytes, next.pin.files) = (1, 10, 1)
        #expect(DatasetWarnings.message(for: next, after: previous)?.contains("empty") == true)
        #expect(DatasetWarnings.message(for: next, after: next) == nil)
        #expect(DatasetWarnings.message(for: previous, after: next) == nil)
    }

    // MARK: Output

    @Test func versionsKeepsTheFieldsOfTheRootBesideTheNumber() throws {
        let version = version()
        let line = try JSONBody.encode(ListedVersion(listed: version))
        #expect(try JSONBody.decode(DatasetDocument.self, from: line).root == Self.root)
        #expect(String(decoding: line, as: UTF8.self).contains("\"version\":7"))
    }

    @Test func aMessageCannotControlTheTerminal() {
        var version = version()
        version.message = "a\nb\u{1b}[2J"
        let lines = VersionsCommand.table([version]).lines
        #expect(lines[1].hasPrefix(Self.root) && lines[1].hasSuffix("a\\u000ab\\u001b[2J"))
    }

    @Test(arguments: [
        (["last", "daily"], true, "kept", ": version 7, keep-last, keep-daily"),
        ([], true, "would remove", ": version 7, no rule keeps it"),
        (["last"], false, "kept", ": version 7, keep-last"),
        ([], false, "removed", ": version 7"),
        (["tagged"], false, "kept", ": version 7, tagged"),
        (
            ["shared"], false, "skipped",
            ": version 7, it was also added under another name or token"
        ),
    ])
    func pruneNamesEachVersionAndItsReasons(
        reasons: [String], isDryRun: Bool, action: String, note: String
    ) {
        let verdict = version(kept: !reasons.isEmpty, reasons: reasons)
        #expect(
            PruneLine(verdict, isDryRun: isDryRun).text
                == "\(action) \(Self.root) (\(verdict.pin.created))\(note)")
    }
}
