import Foundation
import Multiformats
import PosixIO
import Testing

@testable import FileImport
@testable import IngestClient

struct SourceRemovalTests {
    private let place: TemporaryDirectory

    init() throws { place = try TemporaryDirectory() }

    private static func cid(ofFileAt location: RawPath) throws -> CID {
        let bytes = try FileSystem.loadFile(location.description, byteLimit: 100)
        return try BlockHasher(.sha2_256).cid(version: .v1, codec: .raw, bytes)
    }

    /// Takes the present files as stored, lets a writer act, and deletes them.
    private func remove(after write: () throws -> Void = {}) async throws -> SourceRemoval {
        var options = FeedOptions()
        options.minimumAge = .zero
        var survey = SourceSurvey(of: try FileTree(place.path).makeInput(), options)
        let files = try await survey.run { _ in }.settled
        var stored: [SettledFiles.Path: CID] = [:]
        for path in files.statuses.keys {
            stored[path] = try Self.cid(ofFileAt: files.location(of: path))
        }
        try write()
        return try await SourceRemoval(of: stored, among: files) {
            try Self.cid(ofFileAt: $0.trees[0].argument)
        }
    }

    @Test func allHardLinksAndTheLongestNamesAreDeleted() async throws {
        for name in ["a", String(repeating: "n", count: 255)] { try place.write(name, "x") }
        for name in ["b", "c"] {
            try #require(link(place.path + "/a", "\(place.path)/\(name)") == 0)
        }
        let removal = try await remove()
        #expect(removal.removed.count == 4 && removal.failures.isEmpty)
        #expect(place.names.isEmpty)
    }

    @Test(arguments: ["old", "new"])
    func theContentDecidesAboutAFileWithTheSameSizeAndTime(content: String) async throws {
        func deliver(_ text: String) throws {
            try place.write("scan", text)
            let time = Date(timeIntervalSince1970: 1000)
            try FileManager.default.setAttributes(
                [.modificationDate: time], ofItemAtPath: place.path + "/scan")
        }
        try deliver("old")
        _ = try await remove { try deliver(content) }
        #expect(place.names == (content == "old" ? [] : ["scan"]))
    }

    @Test func theFilesOfAKilledRunReturnToTheirNames() throws {
        for name in ["d/free-name", "reused", ".ingest-cli-removing/run/earlier"] {
            try place.write(name, name)
        }
        try place.write(".ingest-cli-clock-1", "")
        _ = try WorkName.setAside(Array("free-name".utf8), in: Directory(place.path + "/d"))
        _ = try WorkName.setAside(Array("reused".utf8), in: Directory(place.path))
        try place.write("reused", "newer")

        #expect(try SourceRemoval.recover(in: FileTree(place.path).makeInput()).isEmpty)
        let recovered = try #require(place.names.first { $0.hasPrefix("reused.recovered-") })
        #expect(place.names == ["d", "d/free-name", "earlier", "reused", recovered])
        #expect(place.text("reused") == "newer" && place.text(recovered) == "reused")
    }
}
