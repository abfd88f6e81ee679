import ArgumentParser
import Glibc
import IngestAPI
import PosixIO
import Testing

@testable import FileImport
@testable import ingest_cli

/// With default options, an add reads everything that it is given, or says so.
struct CompleteSourceTests {
    private let place: TemporaryDirectory

    init() throws { place = try TemporaryDirectory() }

    private func input(_ arguments: String...) throws -> AddInput {
        let command = try AddCommand.parse(arguments)
        let flags = command.sourceFlags
        var input = try flags.makeInputs(command.paths, ignoring: nil, areJoined: true)[0]
        input.callOverlap = .never
        return input
    }

    @Test func dotfilesAreSkippedOnlyOnRequest() throws {
        #expect(try input(place.path).includesHidden && input("-H", place.path).includesHidden)
        #expect(try !input("--no-hidden", place.path).includesHidden)
        #expect(throws: (any Error).self) { try input("--no-hidden", "--hidden", place.path) }
        #expect(throws: (any Error).self) { try input("--no-hidden", "--format=tar", place.path) }
    }

    @Test func onlyTheSeveralPathsOfAVersionAreWrapped() throws {
        func wraps(_ arguments: String...) throws -> Bool {
            try AddCommand.parse(arguments).addParameters().importOptions().wrap
        }
        #expect(try wraps("--name", "d", "a", "b"))
        #expect(try !wraps("--name", "d", "a") && !wraps("a", "b"))
        #expect(try !wraps("--name", "d", "--stdin-from-command", "--", "echo", "a"))
    }

    @Test func aPatternThatRepeatsASourceIsRefusedUnlessAnotherSourceMayMatchIt() throws {
        for name in ["a/.env", "b/keep"] { try place.write(name, "x") }
        let (a, b) = (place.path + "/a", place.path + "/b")
        let refusal = #expect(throws: CommandOutcome.self) {
            try input("--exclude", a + "/.env", b, a)
        }
        #expect(refusal?.message?.hasSuffix("write '/.env'") == true)
        try place.write("b\(a)/.env", "x")
        _ = try input("--exclude", a + "/.env", b, a)
    }

    @Test func aSourceWithNothingButLinksToDataIsRefused() throws {
        try place.write("blobs/1", "weights")
        let snapshot = place.path + "/snapshot"
        try FileSystem.makeDirectory(snapshot)
        #expect(symlink("../blobs/gone", snapshot + "/dangling") == 0)
        try input(snapshot).refuseIfOnlyOutwardLinks()

        #expect(symlink("../blobs/1", snapshot + "/model") == 0)
        for path in [snapshot, snapshot + "/model"] {
            #expect(throws: SourceError.self) { try input(path).refuseIfOnlyOutwardLinks() }
            try input("--dereference-symlinks", path).refuseIfOnlyOutwardLinks()
            try input("--no-dereference-symlinks", path).refuseIfOnlyOutwardLinks()
        }
        try input(snapshot, place.path + "/blobs").refuseIfOnlyOutwardLinks()
    }

    /// The first is on a disk, unless the machine keeps it in memory too.
    @Test(arguments: ["/var/tmp", "/dev/shm"])
    func aWriteThroughAMappingNeverMatchesARecordedStamp(directory: String) async throws {
        let path = "\(directory)/ingest-cli-\(UInt64.random(in: 0...(.max)))"
        let file = try FileDescriptor(path, for: .create)
        defer { unlink(path) }
        try file.writeAll([0], at: 0)
        let page = try #require(mmap(nil, 1, PROT_READ | PROT_WRITE, MAP_SHARED, file.number, 0))
        defer { munmap(page, 1) }
        // Only the first write to a clean page sets the times.
        page.storeBytes(of: 1, as: UInt8.self)
        while try FileStamp(file.loadStatus()) == nil {
            try await Task.sleep(for: .milliseconds(20))
        }
        let recorded = try input(path).walks()[0].next()?.stamp

        page.storeBytes(of: 2, as: UInt8.self)
        #expect(recorded == nil || recorded != (try? FileStamp(file.loadStatus())))
    }
}
