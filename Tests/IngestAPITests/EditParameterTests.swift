import Importer
import Multiformats
import Testing

@testable import IngestAPI

struct EditParameterTests {
    private func add(_ query: String) throws -> AddParameters {
        try AddParameters(parsing: QueryString.parse(query), now: .zero)
    }

    private func edit(_ kind: EditParameters.Kind, _ query: String) throws -> EditParameters {
        try EditParameters(parsing: QueryString.parse(query), for: kind)
    }

    private func split(_ text: String, among datasets: [String]) throws -> String {
        let location = try DatasetLocation(text, isDataset: datasets.contains)
        return "\(location.name) \(location.path)"
    }

    @Test(arguments: [
        ("", "."), ("/", "/"), ("./a//b", "a/b"), ("/a/", "a/"), ("a/\u{301}", "a/\u{301}"),
    ])
    func aPathIsNormalized(text: String, normal: String) throws {
        #expect(try DatasetPath(text).description == normal)
        #expect(try DatasetPath(normal) == DatasetPath(text))
    }

    @Test(arguments: [
        ("lab/raw/x", [String](), "lab raw/x"), ("lab/raw/x", ["lab/raw"], "lab/raw x"),
        ("lab", ["lab"], "lab ."), ("lab/", ["lab"], "lab /"),
        ("lab/raw@latest/x", [], "lab/raw x"),
        ("lab@latest/raw/x", ["lab", "lab/raw"], "lab raw/x"),
        ("lab/raw@latest/x", ["lab"], "lab/raw x"), ("lab/me@host", ["lab"], "lab me@host"),
        ("lab@7/x", ["lab", "lab@7"], "lab@7 x"),
        ("http://host/x", ["http://host"], "http://host x"),
    ])
    func theNameIsMarkedOrExistsOrIsTheFirstComponent(
        text: String, datasets: [String], expected: String
    ) throws {
        #expect(try split(text, among: datasets) == expected)
    }

    @Test func twoMatchingDatasetsAreAmbiguous() {
        let error = #expect(throws: DatasetLocation.Failure.self) {
            try split("lab/raw/x", among: ["lab", "lab/raw"])
        }
        #expect(error?.description.hasSuffix("“lab@latest/raw/x” or “lab/raw@latest/x”") == true)
    }

    @Test(arguments: [
        "", "/tmp/x", "./x", "../x", "@latest/x", "lab/../x", "lab@7/x", "s3://lab/x",
    ])
    func whatCannotBeEditedIsRefused(text: String) {
        #expect(throws: DatasetLocation.Failure.self) { try split(text, among: ["lab"]) }
    }

    @Test func anEmptyTargetIsTheRootAndNotAnOrdinaryAdd() throws {
        #expect(try add("name=n&target=").target?.path.isRoot == true)
    }

    @Test(arguments: [
        "target=a/", "target=&draft=d", "target=a&profile=unixfs-v0-2015", "target=a/&format=car",
    ])
    func aTargetSurvivesItsQuery(query: String) throws {
        let parameters = try add("name=n&\(query)")
        #expect(try AddParameters(parsing: parameters.queryItems, now: .zero) == parameters)
    }

    @Test(arguments: [
        "target=a", "name=n&draft=d", "name=n&target=a&draft=", "name=n&target=a&draft=.s3",
        "name=n&target=..", "name=n&target=a&draft=d&message=m",
    ])
    func anInvalidTargetIsRefused(query: String) {
        #expect(throws: ParameterError.self) { try add(query) }
    }

    @Test(arguments: [
        "", "&profile=unixfs-v1-2025", "&raw-leaves=true", "&cid-options=profile%3Dunixfs-v1-2025",
    ])
    func anUploadTakesTheOptionsOfItsDataset(extra: String) throws {
        let recorded = "profile=unixfs-v1-2025&chunker=buzhash"
        let adopted = try add("name=n&target=a/\(extra)").adoptingCIDOptions(recorded)
        #expect(adopted.cidOptions == recorded && adopted.overrides.wrap == true)
    }

    @Test(arguments: ["profile=unixfs-v0-2015", "chunker=size-1000", "preserve-mtime=true"])
    func otherOptionsAreRefused(option: String) {
        #expect(throws: CIDOptionsDiffer.self) {
            try add("name=n&target=a&\(option)").adoptingCIDOptions("profile=unixfs-v1-2025")
        }
    }

    @Test(arguments: [
        (EditParameters.Kind.remove, "name=n&draft=d&path=a&path=b"),
        (.move, "name=n&from=a&to=%2F&dry-run=true"),
        (.copy, "name=n&from=m&from-owner=o&to=."),
        (.commit, "name=n&draft=d&message=m&if-version=0"),
    ])
    func anEditSurvivesItsQuery(kind: EditParameters.Kind, query: String) throws {
        #expect(try QueryString.encode(edit(kind, query).queryItems) == query)
    }

    @Test(arguments: [
        "path=a", "name=n", "name=n&path=/", "name=n&path=a&path=", "name=n&path=a&to=b",
    ])
    func anInvalidRemovalIsRefused(query: String) {
        #expect(throws: ParameterError.self) { try edit(.remove, query) }
    }

    @Test func autoCommitIsADurationOrOff() throws {
        func delay(_ text: String) throws -> Int? {
            try DatasetParameters(
                parsing: [QueryItem(name: "auto-commit", value: text)], now: .zero
            ).autoCommitDelay
        }
        #expect(try delay("10m") == 600_000)
        #expect(try delay("off") == 0)
        #expect(throws: ParameterError.self) { try delay("5ms") }
    }

    @Test func theRootLineCarriesTheEdit() throws {
        var document = EditDocument(dataset: "a\"b", draft: "d", changed: true)
        (document.version, document.entry, document.removed) = (7, "x", 2)
        let root = try CID("bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku")
        var line: [UInt8] = []
        AddedOutput.appendLine(name: [], cid: root, size: 1, edit: document, to: &line)
        #expect(try JSONBody.decode(AddedOutput.self, from: line).edit == document)
    }
}
