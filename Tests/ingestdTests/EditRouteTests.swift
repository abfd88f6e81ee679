import HTTPTypes
import IngestAPI
import Testing

@testable import IngestServer

/// Edits that create versions.
@Suite(.serialized) struct EditRouteTests {
    private struct CompletedLine: Decodable {
        let cid: String
        let edit: EditDocument
    }

    private static let largeText = (0..<200_000).map { "\($0)," }.joined()

    @Test(arguments: [true, false])
    func aFirstPutCreatesTheDatasetAndItsParents(isInMemory: Bool) async throws {
        try await InProcessAPI.run { api in
            let edit = try await api.put(["x": "1"], "name=d&target=a/b/f", hasLength: isInMemory)
            #expect(edit.version == 1 && edit.added == 1 && edit.changed)
            try await api.expectTree(["a/b/f": "1"], in: "d")
            #expect(try await api.openUploadCount() == 0)
        }
    }

    @Test(arguments: [
        "profile=unixfs-v0-2015", "profile=unixfs-v1-2025", "inline=true&cid-version=1",
    ])
    func editsUseTheOptionsOfTheDataset(options: String) async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["a/1": "one", "a/2": "two", "b": "b"], "name=d&" + options)
            let edit = try await api.put(["2": "new", "3": "three"], "name=d&target=a/&message=m")
            #expect(edit.added == 1 && edit.replaced == 1)
            #expect(try await api.newestVersion(of: "d").message == "m")
            try await api.edit("/edits/move?name=d&from=b&to=a/")
            try await api.edit("/edits/copy?name=d&from=d/a&to=c")
            try await api.edit("/edits/remove?name=d&path=a/1&path=c/2")
            try await api.expectTree(
                [
                    "a/2": "new", "a/3": "three", "a/b": "b", "c/1": "one", "c/3": "three",
                    "c/b": "b",
                ],
                in: "d", options)
        }
    }

    @Test func aLargeBaseGetsOneLayerForEachSmallEdit() async throws {
        try await InProcessAPI.run { api in
            var files = InProcessAPI.manyFiles
            try await api.addTree(files, "name=d")
            try await api.put(["f": "small"], "name=d&target=f")
            #expect(try await api.layerCount(of: "d") == 2)
            try await api.put(["g": "own upload"], "name=d&target=sub/g", hasLength: false)
            try await api.edit("/edits/move?name=d&from=f&to=sub/")
            try await api.edit("/edits/remove?name=d&path=many/7")
            #expect(try await api.layerCount(of: "d") == 6)
            (files["sub/f"], files["sub/g"], files["many/7"]) = ("small", "own upload", nil)
            try await api.perform(.post, "/catalog/d/prune?keep-last=1")
            try await api.expectTree(files, in: "d")
        }
    }

    @Test func removingMostOfAStackMakesItFlat() async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(InProcessAPI.manyFiles, "name=d")
            try await api.put(["f": "kept"], "name=d&target=f")
            try await api.edit("/edits/remove?name=d&path=many")
            #expect(try await api.layerCount(of: "d") == 0)
            try await api.expectTree(["f": "kept"], in: "d")
        }
    }

    @Test(arguments: [true, false])
    func anEditThatChangesNothingCreatesNoVersion(isInMemory: Bool) async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["f": "1"], "name=d")
            let edit = try await api.put(["f": "1"], "name=d&target=f", hasLength: isInMemory)
            #expect(!edit.changed && edit.version == 1)
            #expect(try await api.versionNumbers(of: "d") == [1])
            #expect(try await api.openUploadCount() == 0)
        }
    }

    @Test func aDryRunReportsTheRootAndChangesNothing() async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["a/1": "1", "a/2": "2"], "name=source")
            try await api.addTree(["a/1": "old"], "name=d")
            let preview = try await api.edit("/edits/copy?name=d&from=source/a&to=a&dry-run=true")
            #expect(preview.isDryRun && preview.added == 1 && preview.replaced == 1)
            #expect(try await api.versionNumbers(of: "d") == [1])
            #expect(
                try await api.edit("/edits/copy?name=d&from=source/a&to=a").root == preview.root)
        }
    }

    @Test func aFailedEditChangesNothing() async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["dir/f": "1"], "name=d")
            try await api.addTree(["f": "1"], "name=other&profile=unixfs-v1-2025")
            let edits: KeyValuePairs<String, ErrorCode> = [
                "remove?name=d&path=dir/f&path=missing": .notFound,
                "remove?name=unknown&path=f": .pinNotFound,
                "remove?name=d&path=dir&if-version=5": .versionConflict,
                "remove?name=d&path=dir&profile=unixfs-v1-2025": .cidOptionsDiffer,
                "move?name=d&from=dir&to=dir/below": .badPath,
                "move?name=d&from=dir/f&to=dir": .typeConflict,
                "copy?name=d&from=d/missing&to=x": .notFound,
                "copy?name=d&from=other/f&to=x": .cidOptionsDiffer,
            ]
            for (target, code) in edits {
                let reply = try await api.send(.post, "/edits/" + target)
                #expect(reply.isProblem(code), "\(target): \(reply.text)")
            }
            let puts: KeyValuePairs<String, ErrorCode> = [
                "target=dir": .typeConflict, "target=dir/f/x": .typeConflict,
                "target=": .typeConflict,
                "target=x&chunker=size-1024": .cidOptionsDiffer,
            ]
            for (query, code) in puts {
                let reply = try await api.post(["x": "2"], "name=d&" + query, hasLength: false)
                #expect(reply.isProblem(code), "\(query): \(reply.text)")
            }
            #expect(try await api.versionNumbers(of: "d") == [1])
            #expect(try await api.openUploadCount() == 0)
        }
    }

    @Test func aResumableUploadWithABadTargetIsNotOpened() async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["f": "1"], "name=d")
            #expect(
                try await api.send(.post, "/uploads?name=d&target=f/x").isProblem(.typeConflict))
        }
    }

    @Test func concurrentEditsAllSucceed() async throws {
        try await InProcessAPI.run { api in
            let files = Dictionary(uniqueKeysWithValues: (0..<8).map { ("f\($0)", "\($0)") })
            try await withThrowingDiscardingTaskGroup { group in
                for (name, content) in files {
                    group.addTask { try await api.put([name: content], "name=d&target=/") }
                }
            }
            try await api.expectTree(files, in: "d")
        }
    }

    @Test func aCopyOutlivesItsSource() async throws {
        try await InProcessAPI.run { api in
            let files = ["large": Self.largeText, "small": "s"]
            let root = try await api.addTree(files, "name=source&raw-leaves=true")
            try await api.addTree(["later": "l"], "name=source")
            try await api.edit("/edits/copy?name=d&from=source@1/large&to=/")
            try await api.edit("/edits/copy?name=d&from=\(root)/small&to=small")
            try await api.perform(.delete, "/catalog/source?keep-for=none")
            try await api.expectTree(files, in: "d", "raw-leaves=true")
        }
    }

    @Test func aCopyRestoresAFileFromAnOlderVersion() async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["f": "old", "g": "g"], "name=d")
            try await api.put(["f": "new"], "name=d&target=f")
            try await api.edit("/edits/copy?name=d&from=d@1/f&to=previous")
            try await api.expectTree(["f": "new", "g": "g", "previous": "old"], in: "d")
        }
    }

    @Test func aRepeatedRequestWithAKeyIsAppliedOnce() async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["a": "1"], "name=d")
            let target = "/edits/move?name=d&from=a&to=b"
            let first = try await api.edit(target, key: "k")
            try await api.put(["a": "2"], "name=d&target=a")
            let second = try await api.edit(target, key: "k")
            #expect(second.version == first.version && second.root == first.root)
            try await api.expectTree(["a": "2", "b": "1"], in: "d")
        }
    }

    @Test func aCompletedUploadReportsItsVersionAgain() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api)
            let query = "name=d&target=f&if-version=0"
            let first = try await team.upload([1], query, key: "k").json(AddedOutput.self)
            let second = try await team.upload([1], query, key: "k").json(CompletedLine.self)
            #expect(second.cid == first.cid && second.edit.version == 1)
        }
    }

    @Test func anUploadWhoseEditFailedCanBeFinishedAgain() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, quota: "100000")
            let metadata = { "meta-k=" + String(repeating: "v", count: $0) }
            let upload = try await team.open("name=d&target=f&" + metadata(16_000))
            #expect(try await team.append(Array("data".utf8), to: upload).status == 204)
            // These leave too little of the quota for the edit's own upload.
            for number in 0..<50 {
                let reply = try await team.send(
                    .post, "/add?name=filler&" + metadata(4000),
                    headers: [.contentType: "multipart/form-data; boundary=b"],
                    bytes: InProcessAPI.form(["f": "\(number)"]))
                if reply.isOverQuota { break }
            }
            #expect(try await team.append([], to: upload, at: 4, isLast: true).isOverQuota)
            try await api.perform(.delete, "/catalog/filler?keep-for=none&owner=\(team.id)")
            #expect(try await team.append([], to: upload, at: 4, isLast: true).status == 200)
            try await api.expectTree(["f": "data"], in: "d")
        }
    }

    @Test func anAdminEditsTheDatasetOfTheSelectedOwner() async throws {
        try await InProcessAPI.run(settings: InProcessAPI.namesByOwner) { api in
            _ = try await Team(api, query: "name=lab&scopes=ingest").store([1], "name=d&target=f")
            try await api.addTree(["f": "1"], "name=d")
            try await api.perform(.post, "/catalog/d/transfer?to=none")
            try await api.addTree(["f": "own"], "name=d")
            for owner in ["lab", "none"] {
                try await api.edit("/edits/move?name=d&from=f&to=g&owner=\(owner)")
                #expect(try await api.versionNumbers(of: "d", "owner=\(owner)") == [2, 1])
            }
            #expect(try await api.versionNumbers(of: "d") == [1])
        }
    }

    @Test func aVersionFromACARIsCountedAndItsOptionsAreInferred() async throws {
        try await InProcessAPI.run { api in
            let options = "profile=unixfs-v1-2025"
            let root = try await api.addTree(["a": "one", "sub/b": "two"], options)
            let archive = try await api.send(.get, "/ipfs/\(root)?format=car").body
            let team = try await Team(api)
            _ = try await team.store(archive, "name=d&format=car")
            _ = try await team.store(archive, "name=d&format=car&target=copy")
            try await api.expectTree(
                ["a": "one", "sub/b": "two", "copy/a": "one", "copy/sub/b": "two"], in: "d", options
            )
        }
    }

    @Test func aCARWithSeveralRootsHasNoTarget() async throws {
        try await InProcessAPI.run { api in
            var archive = TestArchive()
            let roots = [try archive.raw("1"), try archive.raw("2")]
            let reply = try await Team(api).upload(
                archive.bytes(roots: roots), "name=d&format=car&target=f&cid-version=1")
            #expect(reply.isProblem(.badCAR))
            #expect(try await api.openUploadCount() == 0)
        }
    }

    @Test func aPutWithABaseStoresOnlyNewBlocks() async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["f": Self.largeText], "name=d")
            let reply = try await api.post(["g": Self.largeText], "name=d&target=g&base=d")
            #expect(try reply.json(AddedOutput.self).storedBytes == 0)
            try await api.expectTree(["f": Self.largeText, "g": Self.largeText], in: "d")
        }
    }

    @Test func editsCountAgainstTheQuota() async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["large": Self.largeText], "name=source")
            let team = try await Team(api, scopes: "read,ingest", quota: "500000")
            let copy = try await team.send(.post, "/edits/copy?name=d&from=source/large&to=f")
            #expect(copy.isOverQuota, "\(copy.text)")
            #expect(try await team.upload(Team.content(600_000), "name=d&target=f").isOverQuota)
        }
    }

    @Test func aTokenEditsAndCopiesOnlyWhatItMay() async throws {
        try await InProcessAPI.run { api in
            let root = try await api.addTree(["f": "secret"], "name=theirs")
            let reader = try await Team(api, scopes: "read,ingest")
            #expect(try await reader.send(.post, "/edits/remove?name=theirs&path=f").status == 403)
            let file = try await api.send(.get, "/entries/theirs").json(DirectoryPage.self).entries[
                0]
            for query in ["scopes=ingest", "scopes=read,ingest&dataset=own"] {
                let team = try await Team(api, query: query)
                for source in ["theirs/f", "\(root)/f", file.cid] {
                    let reply = try await team.send(
                        .post, "/edits/copy?name=own&to=f&from=\(source)")
                    #expect(reply.status == 404, "\(query) \(source): \(reply.text)")
                }
            }
            let allowed = try await reader.send(.post, "/edits/copy?name=own&to=f&from=\(file.cid)")
            #expect(try allowed.json(EditDocument.self).added == 1)
        }
    }

    @Test func aReadOnlyClusterAllowsOnlyDryRuns() async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["f": "1"], "name=d")
            try await api.perform(.post, "/modes/read-only")
            #expect(try await api.send(.post, "/edits/remove?name=d&path=f").isProblem(.readOnly))
            #expect(try await api.post(["g": "2"], "name=d&target=g").isProblem(.readOnly))
            #expect(try await api.edit("/edits/remove?name=d&path=f&dry-run=true").removed == 1)
        }
    }

    @Test func anotherOwnersNameDoesNotMakeATargetAmbiguous() async throws {
        try await InProcessAPI.run { api in
            let first = try await Team(api, query: "scopes=read,ingest&name=a")
            let second = try await Team(api, query: "scopes=read,ingest&name=b")
            _ = try await first.add(["2025/x": "1"], "name=photos")
            _ = try await second.add(["x": "2"], "name=photos/2025")
            let target = "/edits/target?ref=photos/2025/x"
            for (team, query, name) in [
                (first, "", "photos"), (second, "", "photos/2025"),
                (first, "&owner=b", "photos/2025"),
            ] {
                let found = try await team.send(.get, target + query).json(EditTargetDocument.self)
                #expect(found.dataset == name && found.entry?.type == .file)
            }
            #expect(try await api.send(.get, target).isProblem(.ambiguousReference))
        }
    }

    @Test func theTargetRouteSplitsAReferenceAndFindsItsEntry() async throws {
        try await InProcessAPI.run { api in
            let root = try await api.addTree(["sub/f": "1"], "name=a/b")
            let found = try await api.send(.get, "/edits/target?ref=a/b/sub/f")
                .json(EditTargetDocument.self)
            #expect(found.dataset == "a/b" && found.root == root && found.entry?.type == .file)
            #expect(found.cidOptions == "profile=unixfs-v0-2015")
            let new = try await api.send(.get, "/edits/target?ref=new/f").json(
                EditTargetDocument.self)
            #expect(!new.exists && new.path == "f")
        }
    }
}
