import Foundation
import IngestAPI
import Pinset
import S3Protocol
import Testing

@testable import ingestd

struct VersionAttributeTests {
    @Test func aFileHasTheDateOfTheVersionThatChangedItInEveryBucket() async throws {
        try await InProcessAPI.run { api in
            var dates: [WallTime] = []
            for files in [
                ["a": "1", "b": "1"], ["a": "1", "b": "2"], ["a": "1", "b": "2", "c": "3"],
            ] {
                try await api.addTree(files, "name=data")
                dates.append(try await api.newestVersion(of: "data").pin.created)
            }
            try await api.perform(.post, "/catalog/data/prune?keep-last=1")
            for bucket in ["data", "data--latest", "data--3"] {
                #expect(try await api.times(of: "a", "b", "c", in: bucket) == dates)
            }
        }
    }

    @Test func withdrawingOrRollingBackAVersionChangesTheTimeOfWhatItChanged() async throws {
        try await InProcessAPI.run { api in
            let root = try await api.addTree(["same": "1", "table": "GOOD"], "name=data")
            let first = try await api.times(of: "same", "table", in: "data")
            try await api.put(["table": "FLAW"], "name=data&target=/")
            let flawed = try await api.times(of: "same", "table", in: "data")
            try await api.perform(.delete, "/catalog/data/versions/2?keep-for=none")
            let withdrawn = try await api.times(of: "same", "table", in: "data")
            #expect(withdrawn[0] == first[0] && withdrawn[1] >= flawed[1])
            #expect(try await api.times(of: "same", "table", in: "data--1") == first)
            try await api.put(["table": "FLAW"], "name=data&target=/")
            try await api.perform(.post, "/catalog/data/versions?root=\(root)")
            let restored = try await api.times(of: "same", "table", in: "data")
            #expect(restored[0] == first[0] && flawed[0] == first[0])
            #expect(first[1] < flawed[1] && flawed[1] < restored[1])
        }
    }

    @Test func aSmallChangeStoresNoAttributeShardAndManyChangesKeepTheirTimes() async throws {
        try await InProcessAPI.run { api in
            var files = Dictionary(uniqueKeysWithValues: (0..<400).map { ("dir/file-\($0)", "1") })
            try await api.addTree(files, "name=data")
            let first = try await api.times(of: "dir/file-399", in: "data")
            files["dir/file-398"] = "2"
            try await api.addTree(files, "name=data")
            let second = try await api.times(of: "dir/file-398", in: "data")
            #expect(try await api.newestClaim().attributeLayers.isEmpty)
            for number in 0..<300 { files["dir/file-\(number)"] = "3" }
            try await api.addTree(files, "name=data")
            #expect(try await api.newestClaim().attributeLayers.count == 1)
            let times = try await api.times(
                of: "dir/file-399", "dir/file-398", "dir/file-0", in: "data")
            #expect(times[..<2] == (first + second)[...] && times[2] > second[0])
        }
    }

    @Test func aCommitOfOnlyAttributesChangesNoVersion() async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data")
            try await api.commit(["a": "first"])
            try await api.commit(["a": "second"])
            #expect(try await api.versionNumbers(of: "data") == [1])
            #expect(try await api.notes("data--1/a", "data/a") == ["first", "second"])
            try await api.put(["b": "b"], "name=data&target=/")
            #expect(try await api.notes("data--1/a", "data--2/a") == ["first", "second"])
        }
    }

    @Test(arguments: ["", "&draft=work", "&draft=s3"])
    func copiesAndMovesCarryAttributes(draft: String) async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data")
            try await api.commit(["d/": "marker", "d/a": "a", "d/e/b": "b"])
            try await api.edit("/edits/copy?name=other&from=data/d&to=copy" + draft)
            try await api.edit("/edits/move?name=data&from=d&to=moved" + draft)
            for name in draft.isEmpty ? [] : ["data", "other"] {
                try await api.edit("/drafts/commit?name=\(name)" + draft)
            }
            for prefix in ["other/copy/", "data/moved/"] {
                let notes = try await api.notes(prefix, prefix + "a", prefix + "e/b")
                #expect(notes == ["marker", "a", "b"], "\(prefix)")
            }
        }
    }

    @Test func aRollbackAndAPinUnderAnotherNameRestoreAttributes() async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data")
            try await api.commit(["a": "old", "b": "b"])
            let root = try await api.newestVersion(of: "data").pin.root
            try await api.signed("DELETE /data/b")
            try await api.commit(["a": "new"])
            try await api.perform(.post, "/pins/\(root)?fetch=true&name=other&source=data@1")
            try await api.perform(.post, "/catalog/data/versions?root=\(root)")
            for name in ["other", "data"] {
                #expect(try await api.notes("\(name)/a", "\(name)/b") == ["old", "b"])
            }
        }
    }

    @Test func anEditAfterARollbackHasTheCIDOptionsOfTheRestoredVersion() async throws {
        try await InProcessAPI.run { api in
            // No profile has this chunker, so the options cannot be inferred from the root.
            try await api.addTree(["a": "0123456789"], "name=data&cid-version=1&chunker=size-4")
            let root = try await api.newestVersion(of: "data").pin.root
            try await api.put(["b": "b"], "name=data&target=/")
            try await api.perform(.post, "/pins/\(root)?fetch=true&name=data&source=data@1")
            try await api.put(["c": "0123456789"], "name=data&target=/")
            let (old, new) = (
                try await api.signed("HEAD /data/a"), try await api.signed("HEAD /data/c")
            )
            #expect(new.header("x-amz-meta-cid") == old.header("x-amz-meta-cid"))
        }
    }

    @Test(arguments: [false, true])
    func aRollbackRestoresAttributesAlthoughTheRootIsTheNewest(isOlder: Bool) async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data")
            try await api.commit(["a": "first"])
            let root = try await api.newestVersion(of: "data").pin.root
            if isOlder {
                try await api.commit(["b": "b"])
                try await api.signed("DELETE /data/b")
            }
            try await api.commit(["a": "second"])
            let numbers = try await api.versionNumbers(of: "data")
            let target = "/pins/\(root)?fetch=true&name=data"
            #expect(try await api.send(.post, target + "&rollback=true", as: "admin").status == 400)
            try await api.perform(.post, target + "&source=data@1")
            #expect(try await api.notes("data/a") == ["second"])
            try await api.perform(.post, target + "&source=data@1&rollback=true")
            #expect(try await api.notes("data/a") == ["first"])
            #expect(try await api.versionNumbers(of: "data") == numbers)
            try await api.put(["c": "c"], "name=data&target=/")
            try await api.perform(.post, "/catalog/data/prune?keep-last=1")
            #expect(try await api.notes("data--latest/a") == ["first"])
        }
    }

    @Test func aRollbackTakesTheAttributesOfTheVersionThatItNames() async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data")
            try await api.commit(["a": "first"])
            let root = try await api.newestVersion(of: "data").pin.root
            try await api.commit(["b": "b"])
            try await api.signed("DELETE /data/b")
            try await api.commit(["a": "second"])
            try await api.commit(["c": "c"])
            // The first adds a version, and the second finds that root to be the newest.
            for (number, note) in [(1, "first"), (3, "second")] {
                try await api.perform(
                    .post, "/catalog/data/versions?root=\(root)&rollback=\(number)")
                #expect(try await api.notes("data/a") == [note])
            }
        }
    }

    @Test func aPinTakesAttributesOnlyFromTheVersionThatItNames() async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data")
            try await api.commit(["a": "first"])
            let root = try await api.newestVersion(of: "data").pin.root
            try await api.commit(["b": "b"])
            try await api.signed("DELETE /data/b")
            try await api.commit(["a": "third"])
            try await api.perform(.post, "/pins/\(root)?fetch=true&name=named&source=data@1")
            try await api.perform(.post, "/pins/\(root)?fetch=true&name=plain")
            #expect(try await api.notes("named/a", "plain/a", "data/a") == ["first", nil, "third"])
            let wrong = try await api.send(
                .post, "/pins/\(root)?fetch=true&name=wrong&source=data@2", as: "admin")
            #expect(wrong.status == 400)
        }
    }

    @Test func aNewBucketHasNoTagsOfARemovedDataset() async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data")
            try await api.signed(
                "PUT /data?tagging",
                "<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>")
            try await api.commit(["a": "a"])
            try await api.perform(.delete, "/catalog/data?keep-for=1h")
            try await api.signed("PUT /data")
            let tags = try await api.daemon.peer.driver.read {
                $0.datasets(named: "data").map { $0.policy.metadata["s3-tags"] }
            }
            #expect(tags == [nil])
        }
    }

    @Test func anAddKeepsOnlyTheAttributesOfUnchangedFiles() async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data")
            try await api.commit(["a": "a", "b": "b"])
            try await api.addTree(["a": "abc", "b": "xyz"], "name=data&profile=unixfs-v1-2025")
            #expect(try await api.notes("data/a", "data/b") == ["a", nil])
        }
    }

    @Test func attributesAreCopiedOnceToAMirroredVersion() async throws {
        try await InProcessAPI.run { source in
            try await source.signed("PUT /data")
            try await source.commit(["a": "a", "b": "b"])
            try await source.signed("DELETE /data/b")
            try await source.commit(["c": "c"])
            try await InProcessAPI.run { copy in
                func transfer(_ target: String, droppingLast count: Int = 0) async throws
                    -> InProcessAPI.Reply
                {
                    let target = "/catalog/data/versions/" + target
                    let stream = try await source.send(.get, target).body
                    return try await copy.send(
                        .put, target, headers: [:], bytes: stream.dropLast(count))
                }
                let query = "name=data&profile=unixfs-v1-2025&version-number="
                try await copy.addTree(["a": "abc", "b": "abc"], query + "1")
                try await copy.addTree(["a": "abc", "c": "abc"], query + "2")
                #expect(
                    try await transfer("1/attributes", droppingLast: 1).isProblem(.badParameter))
                #expect(try await transfer("2/attributes?base=1").isProblem(.conflict))
                #expect(try await transfer("1/attributes").status == 200)
                #expect(try await transfer("2/attributes?base=1").status == 200)
                #expect(try await transfer("2/attributes").isProblem(.conflict))
                #expect(try await copy.notes("data--1/b", "data/a", "data/c") == ["b", "a", "c"])
                let digest = try await source.newestVersion(of: "data").attributes
                #expect(try await copy.newestVersion(of: "data").attributes == digest)
                #expect(try await copy.daemon.peer.driver.read { $0.allOpenUploads.isEmpty })
            }
        }
    }

    @Test func headObjectHasTheMD5OfASmallFileWithoutOne() async throws {
        try await InProcessAPI.run { api in
            let large = String(repeating: "x", count: (8 << 20) + 1)
            try await api.addTree(["added": "abc", "large": large], "name=data")
            try await api.signed("PUT /data/written", "abc")
            let reply = try await api.signed("HEAD /data/added")
            #expect(reply.header("x-amz-meta-md5chksum") == "kAFQmDzST7DWlj99KOF/cg==")
            #expect(
                reply.header("x-amz-meta-s3cmd-attrs") == "md5:900150983cd24fb0d6963f7d28e17f72")
            for key in ["large", "written"] {
                #expect(
                    try await api.signed("HEAD /data/\(key)").header("x-amz-meta-md5chksum") == nil)
            }
        }
    }

    @Test(arguments: [
        ("rclone/v1.60.1", true), ("Boto3/1.35.0 Python/3.11", false), ("aws-cli/2.9.19", false),
    ])
    func headObjectComputesAnMD5OnlyForClientsThatUseIt(agent: String, usesMD5: Bool) async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["added": "abc"], "name=data")
            let reply = try await api.signed("HEAD /data/added", headers: ["user-agent": agent])
            #expect((reply.header("x-amz-meta-md5chksum") != nil) == usesMD5)
        }
    }
}

extension InProcessAPI {
    /// Writes `abc` to each key of the bucket `data`, with a note as metadata, and commits.
    fileprivate func commit(_ notes: [String: String]) async throws {
        for (key, note) in notes {
            try await signed(
                "PUT /data/\(key)", key.hasSuffix("/") ? "" : "abc",
                headers: ["x-amz-meta-note": note])
        }
        try await edit("/drafts/commit?name=data")
    }

    fileprivate func notes(_ paths: String...) async throws -> [String?] {
        var notes: [String?] = []
        for path in paths {
            notes.append(try await signed("HEAD /\(path)").header("x-amz-meta-note"))
        }
        return notes
    }

    fileprivate func times(of keys: String..., in bucket: String) async throws -> [WallTime] {
        var times: [WallTime] = []
        for key in keys { times.append(try await modificationTime(key, in: bucket)) }
        return times
    }

    fileprivate func newestClaim() async throws -> Claim {
        let claim = try await daemon.peer.driver.read { state in
            state.datasets(named: "data").first.flatMap { state.version(.latest, of: $0.id) }
        }
        return try #require(claim)
    }
}
