import PosixIO
import Testing

@testable import IngestClient

struct PartialOutputTests {
    private let place: TemporaryDirectory
    private let parent: Directory
    private let names: PartialName

    init() throws {
        place = try TemporaryDirectory()
        parent = try Directory(place.path)
        names = try PartialName(of: "content", as: Array("out".utf8))
    }

    private func text(_ name: [UInt8]) -> String { String(decoding: name, as: UTF8.self) }

    private func open(resumes: Bool, expiry: Duration = .milliseconds(20)) async throws
        -> PartialOutput
    {
        try await PartialOutput.open(
            of: "content", as: Array("out".utf8), in: parent, isDirectory: false, resumes: resumes,
            timing: .init(renewal: .milliseconds(10), expiry: expiry)
        ) { _ in }
    }

    @Test func onlyTheHiddenOutputsOfThisMachineAreRemoved() throws {
        let tag = String(repeating: "a", count: 20)
        let kept = [
            ".ingest-\(tag)-000000000000.partial", ".ingest-\(tag).partial", "out.\(tag).partial",
        ]
        for name in kept + [text(names.hidden)] { try place.write(name, "") }
        PartialName.removeAbandoned(in: parent) { _ in }
        #expect(place.names == kept)
        #expect((kept + [text(names.owner)]).allSatisfy { PartialName.isPartial(Array($0.utf8)) })
        #expect(!PartialName.isPartial(Array("movie.partial".utf8)))
    }

    @Test func aPlainDownloadLeavesWhatAnotherMachineResumes() async throws {
        try place.write(text(names.resumable), "half")
        try place.write(text(names.owner), "another machine")
        try await open(resumes: false).publish()
        #expect(place.names == ["out", text(names.resumable), text(names.owner)])
    }

    @Test func aLeaseThatIsRenewedIsRespected() async throws {
        try place.write(text(names.resumable), "half")
        let owner = try parent.createFile(names.owner)
        await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask {
                for count in 0... {
                    try owner.writeAll(Array("another machine \(count)".utf8), at: 0)
                    try await Task.sleep(for: .milliseconds(5))
                }
            }
            await #expect(throws: DownloadError.self) {
                try await open(resumes: true, expiry: .seconds(600))
            }
            group.cancelAll()
        }
        #expect(place.text(text(names.resumable)) == "half")
    }

    @Test func anExpiredLeaseIsTakenOver() async throws {
        try place.write(text(names.resumable), "half")
        try place.write(text(names.owner), "another machine")
        let output = try await open(resumes: true)
        #expect(output.isContinued)
        try output.publish()
        #expect(place.names == ["out"] && place.text("out") == "half")
    }

    @Test func aHolderThatWasReplacedNeitherPublishesNorRemoves() async throws {
        let output = try await open(resumes: true)
        try parent.removeTree(names.owner)
        try place.write(text(names.owner), "another machine")
        #expect(throws: DownloadError.self) { try output.publish() }
        output.abandon()
        #expect(place.names == [text(names.resumable), text(names.owner)])
    }
}
