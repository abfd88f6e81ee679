import Foundation
import PosixIO
import Testing

@testable import FileImport
@testable import IngestClient

struct SourceSurveyTests {
    private let place: TemporaryDirectory

    init() throws { place = try TemporaryDirectory() }

    private func survey(_ options: FeedOptions) async throws -> SourceSurvey.Findings {
        var input = try FileTree(place.path).makeInput()
        input.callOverlap = .never
        var survey = SourceSurvey(of: input, options)
        return try await survey.run { _ in }
    }

    private func makeOptions(age: Duration?) -> FeedOptions {
        var options = FeedOptions()
        options.removesSource = true
        options.minimumAge = age
        return options
    }

    private func names(_ paths: some Sequence<SettledFiles.Path>) -> [String] {
        paths.map { RawPath(names: Array($0.dropFirst())).description }.sorted()
    }

    @Test(arguments: [
        ".~tmp~/scan.tif", "scan.tif.part", "SCAN.TMP", "scan.filepart", ".scan.tif.aB3xyz",
        ".syncthing.scan.tif.tmp", "step-100.tmp/weights",
    ])
    func aTemporaryNameIsLeftUnlessItIsIncluded(name: String) async throws {
        for name in [name, ".env.backup", ".stignore", "part"] { try place.write(name, "x") }
        var options = makeOptions(age: .zero)
        let findings = try await survey(options)
        #expect(names(findings.settled.statuses.keys) == [".env.backup", "part"])
        #expect(names(findings.left.map(\.path)) == [name])
        let result = findings.report(options) { _ in }
        #expect(result.isComplete)

        options.includesTemporary = true
        #expect(try await survey(options).settled.statuses.count == 4)
    }

    @Test func aRunWithAnAgeLeavesYoungFilesForTheNextRun() async throws {
        try place.write("scan", "x")
        let options = makeOptions(age: .seconds(3600))
        let result = try await survey(options).report(options) { _ in }
        #expect(result.isComplete && result.waitingCount == 1 && result.settledCount == 0)
    }

    @Test func aRunWithoutAnAgeFailsForEveryFileThatItLeaves() async throws {
        try place.write("scan", "x")
        var options = makeOptions(age: nil)
        options.defaultAge = .seconds(3600)
        options.waitLimit = .zero
        let result = try await survey(options).report(options) { _ in }
        #expect(!result.isComplete && result.settledCount == 0)
    }

    @Test func aRunWithoutAnAgeWaitsForYoungFiles() async throws {
        try place.write("scan", "x")
        var options = makeOptions(age: nil)
        options.defaultAge = .milliseconds(500)
        let findings = try await survey(options)
        let seesWriters = try Directory(place.path).openFile(Array("scan".utf8)).writers != .unknown
        #expect(findings.left.map(\.obstacle) == (seesWriters ? [] : [.unknownWriters]))
        #expect(findings.settled.statuses.count == (seesWriters ? 1 : 0))
    }
}
