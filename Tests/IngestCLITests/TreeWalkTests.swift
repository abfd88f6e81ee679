import Foundation
import Glibc
import Importer
import PosixIO
import Testing

@testable import FileImport
@testable import IngestClient
@testable import ingest_cli

struct TreeWalkTests {
    private func walk(
        _ path: String, hidden: Bool = false, ignoring patterns: [String] = [],
        follows: Bool = false
    ) throws -> (paths: [String], omissions: WalkOmissions) {
        var rules = IgnoreRules()
        for pattern in patterns { rules.add(line: Array(pattern.utf8)) }
        let tree = AddInput.Tree(argument: RawArgument(argument: path), name: Array("top".utf8))
        var input = AddInput(source: .trees([tree]))
        input.callOverlap = .never
        (input.followsArguments, input.rules, input.includesHidden) = (follows, rules, hidden)
        let walk = input.walks()[0]
        var paths: [String] = []
        while let entry = try walk.next() {
            paths.append("\(String(decoding: entry.path.joined, as: UTF8.self)) \(entry.kind)")
        }
        return (paths, walk.omissions)
    }

    @Test func entriesComeDepthFirstInTheOrderOfTheirBytes() throws {
        let place = try TemporaryDirectory()
        for name in ["b/2", "b/1", "B/x", "a", "é"] { try place.write(name, "") }
        let (paths, _) = try walk(place.path)
        #expect(
            paths == [
                "top directory", "top/B directory", "top/B/x file", "top/a file",
                "top/b directory", "top/b/1 file", "top/b/2 file", "top/é file",
            ])
    }

    @Test func hiddenAndIgnoredEntriesAreLeftOutWithAllBelowThem() throws {
        let place = try TemporaryDirectory()
        for name in [".git/config", "build/a.o", "a.c"] { try place.write(name, "") }
        let (paths, omissions) = try walk(place.path, ignoring: ["build/"])
        #expect(paths == ["top directory", "top/a.c file"])
        #expect(omissions.hiddenCount == 1)
        let all = try walk(place.path, hidden: true)
        #expect(all.paths.count == 6)
        #expect(all.omissions.hiddenCount == 0)
    }

    @Test func symlinksAreEntriesAndOnlyTheArgumentIsFollowed() throws {
        let place = try TemporaryDirectory()
        try place.write("d/f", "")
        for name in ["loop", "d/up"] {
            try FileManager.default.createSymbolicLink(
                atPath: place.path + "/" + name, withDestinationPath: place.path + "/d")
        }
        #expect(try walk(place.path + "/loop").paths == ["top symlink"])
        let followed = ["top directory", "top/f file", "top/up symlink"]
        #expect(try walk(place.path + "/loop/").paths == followed)
        #expect(try walk(place.path + "/loop", follows: true).paths == followed)
    }

    @Test func dereferencingStoresTargetsAndListsAllBrokenLinks() throws {
        let place = try TemporaryDirectory()
        try place.write("cache/f", "")
        try place.write("top/z", "")
        let links = [
            "a": "../cache", "b": "../cache", "c": "z", "cycle": ".", "dangling": "gone",
            "self": "self", ".hidden": "gone",
        ]
        for (name, target) in links { #expect(symlink(target, "\(place.path)/top/\(name)") == 0) }
        let tree = try AddInput.tree(RawArgument(argument: place.path + "/top"))
        var errors: [String] = []
        var files: [String] = []
        var scan = SourceScan { errors.append($0) }
        var input = AddInput(source: .trees([tree]))
        input.callOverlap = .never
        input.followsSymlinks = true
        input.includesHidden = false
        try scan.walk(input) { entry in
            if entry.kind == .file {
                files.append(String(decoding: entry.path.joined, as: UTF8.self))
            }
        }
        #expect(files == ["top/a/f", "top/b/f", "top/c", "top/z"])
        #expect(errors.count == 3)
        for (error, name) in zip(errors, ["cycle", "dangling", "self"]) {
            #expect(error.contains("\(place.path)/top/\(name):"))
        }
        #expect(throws: SourceError.self) { try scan.finish() }
    }

    @Test func aFIFOIsNamedAndNotOpened() throws {
        let place = try TemporaryDirectory()
        try place.write("f", "")
        #expect(mkfifo(place.path + "/pipe", 0o600) == 0)
        let (paths, omissions) = try walk(place.path)
        #expect(paths == ["top directory", "top/f file"])
        #expect(omissions.specialPaths == [place.path + "/pipe"])
        #expect(try walk(place.path, ignoring: ["pipe"]).omissions.specialPaths.isEmpty)
        #expect(throws: SourceError.self) { try walk(place.path + "/pipe") }
    }

    @Test func aFileThatHidesItsSizeIsNamed() throws {
        #expect(throws: FileOfUnknownSize.self) { try walk("/proc/cpuinfo") }
    }

    @Test func skippedZarrFilesAreNamedOnceEach() throws {
        let place = try TemporaryDirectory()
        for name in [".zgroup", ".other", "a/.zarray", "b/.zarray"] { try place.write(name, "") }
        #expect(
            try walk(place.path).omissions.formatPaths == [
                ".zgroup": place.path + "/.zgroup", ".zarray": place.path + "/a/.zarray",
            ])
        #expect(try walk(place.path, ignoring: [".z*"]).omissions.formatPaths.isEmpty)
        #expect(try walk(place.path, hidden: true).omissions.formatPaths.isEmpty)
    }

    @Test func theClientsOwnFilesDoNotChangeAWalk() throws {
        let place = try TemporaryDirectory()
        var input = try FileTree(place.path).makeInput()
        input.callOverlap = .never
        input.clientDirectories = [place.path + "/.cache/ingest-cli"]
        func names() throws -> [String] {
            let walk = input.walks()[0]
            var names: [String] = []
            while let entry = try walk.next() {
                names.append(String(decoding: entry.path.components.last ?? [], as: UTF8.self))
            }
            #expect(walk.omissions.clientPaths == input.clientDirectories)
            return Array(names.dropFirst())
        }
        input.createClientDirectories()
        #expect(try names() == [".cache"])
        try place.write(".cache/ingest-cli/hashes/files", "")
        #expect(try names() == [".cache"])
    }

    @Test func aWriteWithARestoredTimeIsAChangeButAChmodIsNot() throws {
        let place = try TemporaryDirectory()
        try place.write("f", "one")
        let file = try FileDescriptor(place.path + "/f", for: .update)
        let old = EntryMetadata(mtime: UnixFSTime(seconds: 1))
        try file.apply(old)
        let status = try file.loadStatus()
        // The ctime advances in ticks.
        while try file.loadStatus() == status {
            try file.writeAll(Array("two".utf8), at: 0)
            try file.apply(old)
        }
        #expect(throws: FileChanged.self) { try status.checkUnchanged(file) }
        let written = try file.loadStatus()
        try file.setPermissions(0o400)
        try written.checkUnchanged(file)
    }

    @Test func aFileThatGrowsIsNamed() throws {
        let place = try TemporaryDirectory()
        try place.write("f", "one")
        let file = try FileDescriptor(place.path + "/f", for: .update)
        let status = try file.loadStatus()
        try status.checkUnchanged(file)
        try file.writeAll(Array("longer".utf8), at: 0)
        #expect(throws: FileChanged.self) { try status.checkUnchanged(file) }
    }
}
