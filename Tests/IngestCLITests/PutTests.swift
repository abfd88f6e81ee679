import ArgumentParser
import FileImport
import IngestAPI
import Testing

@testable import IngestClient
@testable import ingest_cli

struct PutTests {
    private let name = Array("n".utf8)

    private func path(_ source: PutSource, at destination: String) throws -> String {
        try source.path(at: DatasetPath(destination)).description
    }

    private func target(_ type: DirectoryPage.NodeType? = nil) -> EditTargetDocument {
        var target = EditTargetDocument(
            DatasetLocation(name: "set", path: DatasetPath()), exists: true)
        target.entry = type.map { EditTargetDocument.Entry(type: $0, cid: nil) }
        return target
    }

    private func options(_ flags: String..., in target: EditTargetDocument) throws -> String {
        let command = try PutCommand.parse(["a", "set"] + flags)
        return try DatasetPut.parameters(
            command.options(), target.location, nil, target, ImportFlags.defaultProfile
        ).cidOptions
    }

    @Test func aSourceKeepsItsNameOnlyWhereItMust() throws {
        #expect(try path(.file(name: name), at: "a") == "a")
        #expect(try path(.file(name: name), at: "a/") == "a/n")
        #expect(try path(.file(name: name), at: "") == "n")
        #expect(try path(.directory(name: name), at: "") == ".")
        #expect(try path(.directory(name: name), at: "/") == "n")
        #expect(try path(.several, at: "a") == "a/")
    }

    @Test func aNameThatIsNotUTF8TravelsInTheForm() throws {
        #expect(try path(.file(name: [0xE9]), at: "a/") == "a/")
    }

    @Test func standardInputNeedsAName() {
        #expect(throws: SourceError.self) { try path(.file(name: nil), at: "a/") }
    }

    @Test func aFileAndADirectoryDoNotReplaceEachOther() throws {
        let path = try DatasetPath("a")
        #expect(throws: ClientError.self) {
            try PutSource.file(name: name).check(against: target(.directory), at: path)
        }
        #expect(throws: ClientError.self) {
            try PutSource.directory(name: name).check(against: target(.file), at: path)
        }
        try PutSource.file(name: name).check(against: target(.symlink), at: path)
    }

    @Test func aNewDatasetGetsTheDefaultsOfAdd() throws {
        #expect(try options(in: target()) == "profile=unixfs-v1-2025")
    }

    @Test func aProfileOverridesOnlyInferredOptions() throws {
        var existing = target()
        (existing.root, existing.cidOptions) = ("root", "profile=unixfs-v0-2015")
        #expect(try options(in: existing) == "profile=unixfs-v0-2015")
        #expect(throws: CIDOptionsDiffer.self) {
            try options("--profile", "unixfs-v1-2025", in: existing)
        }
        existing.areOptionsInferred = true
        #expect(
            try options("--profile", "unixfs-v1-2025", in: existing) == "profile=unixfs-v1-2025")
    }

    @Test func theSampleFavoursLargeFilesAndSkipsSmallSources() throws {
        let place = try TemporaryDirectory()
        let input = try FileTree(place.path).makeInput()
        for number in 0..<30 { try place.write("f\(number)", "small") }
        #expect(try PutSource.sample(of: input).isEmpty)
        try place.write("large", String(repeating: "x", count: 1 << 20))
        #expect(try PutSource.sample(of: input).first?.last == Array("large".utf8))
    }

    @Test func aSourceOfManyTinyFilesIsSampled() throws {
        let place = try TemporaryDirectory()
        for number in 0..<4096 { try place.write("f\(number)", "x") }
        #expect(try !PutSource.sample(of: FileTree(place.path).makeInput()).isEmpty)
    }

    @Test(arguments: [
        ["a"], ["a", "set", "--draft", ""], ["a", "set", "--draft", "d", "-m", "text"],
        ["-", "a", "set"],
    ])
    func aWrongCommandLineIsRefused(arguments: [String]) {
        #expect(throws: (any Error).self) { try PutCommand.parse(arguments) }
    }

    @Test func theSummaryNamesTheVersionOrTheDraft() {
        var edit = EditDocument(dataset: "set", draft: "d", changed: true)
        (edit.added, edit.removed) = (2, 1)
        #expect(EditFlags.summary(edit, isCommit: false) == "draft d of set: 2 added, 1 removed")
        (edit.version, edit.root, edit.changed) = (3, "ROOT", false)
        #expect(EditFlags.summary(edit, isCommit: true) == "set@3 ROOT: no change")
    }
}
