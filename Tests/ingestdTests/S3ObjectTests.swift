import Foundation
import IngestAPI
import S3Protocol
import Testing

struct S3ObjectTests {
    @Test func attributesSurviveCommitsAndPruning() async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data")
            try await api.signed(
                "PUT /data/d/a", "abc", headers: ["content-type": "a/b", "x-amz-meta-k": "v"])
            let time = try await api.modificationTime("d/a", in: "data")
            try await api.edit("/drafts/commit?name=data")
            try await api.signed("PUT /data/b", "b")
            try await api.edit("/drafts/commit?name=data")
            try await api.removeFirstVersion()
            for bucket in ["data", "data--2"] {
                let reply = try await api.signed("GET /\(bucket)/d/a")
                #expect(reply.header("etag") == "\"900150983cd24fb0d6963f7d28e17f72\"")
                #expect(
                    [reply.header("content-type"), reply.header("x-amz-meta-k")] == ["a/b", "v"])
                #expect(try await api.modificationTime("d/a", in: bucket) == time)
            }
        }
    }

    @Test func theTimeOfAnAddedFileChangesOnlyWithItsContent() async throws {
        try await InProcessAPI.run { api in
            func times() async throws -> [WallTime] {
                let same = try await api.modificationTime("d/same", in: "data")
                return [same, try await api.modificationTime("d/changed", in: "data")]
            }
            try await api.addTree(["d/same": "1", "d/changed": "1"], "name=data")
            let first = try await times()
            try await api.addTree(["d/same": "1", "d/changed": "2"], "name=data")
            let second = try await times()
            #expect(second[0] == first[0] && second[1] > first[1])
            try await api.addTree(["d/same": "1", "d/changed": "2", "new": ""], "name=data")
            try await api.removeFirstVersion()
            #expect(try await times() == second)
        }
    }

    @Test(arguments: [false, true])
    func onlyMarkedDirectoriesOutliveTheirLastKey(commits: Bool) async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data")
            for key in ["implied/d/a", "marked/", "marked/d/a", "unmarked/", "unmarked/a"] {
                try await api.signed("PUT /data/\(key)")
            }
            let remaining = ["implied/d/a", "marked/", "marked/d/a", "unmarked/a"]
            if commits { try await api.edit("/drafts/commit?name=data") }
            for key in ["unmarked/", "implied", "implied/"] {
                try await api.signed("DELETE /data/\(key)")
            }
            #expect(try await api.keys(in: "data") == remaining)
            if commits { try await api.edit("/drafts/commit?name=data") }
            #expect(try await api.keys(in: "data") == remaining)
            for key in remaining where key != "marked/" {
                try await api.signed("DELETE /data/\(key)")
            }
            #expect(try await api.keys(in: "data") == ["marked/"])
        }
    }

    @Test func oneOfConcurrentConditionalPutsSucceeds() async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data")
            let statuses = try await withThrowingTaskGroup { group in
                for number in 0..<8 {
                    group.addTask {
                        try await api.trySigned(
                            "PUT /data/lock", "\(number)", headers: ["if-none-match": "*"]
                        ).status
                    }
                }
                return try await group.reduce(into: []) { $0.append($1) }
            }
            #expect(statuses.sorted() == [200] + Array(repeating: 412, count: 7))
            let etag = try #require(try await api.signed("HEAD /data/lock").header("etag"))
            try await api.edit("/drafts/commit?name=data")
            try await api.signed("PUT /data/lock", "next", headers: ["if-match": etag])
            #expect(
                try await api.trySigned("DELETE /data/lock", headers: ["if-match": etag]).status
                    == 412)
        }
    }

    @Test(arguments: [10, 3 << 20])
    func aBadBodyStoresNothing(byteCount: Int) async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data")
            let body = String(repeating: "x", count: byteCount)
            for (header, code) in [
                (["x-amz-checksum-crc32": "AAAAAA=="], "BadDigest"),
                (["content-length": "\(byteCount + 1)"], "IncompleteBody"),
            ] {
                #expect(
                    try await api.trySigned("PUT /data/a", body, headers: header).s3Code == code)
            }
            #expect(try await api.draftNames().isEmpty)
            #expect(try await api.openUploadCount() == 0)
        }
    }

    @Test func aFileAndADirectoryCannotShareAName() async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data")
            try await api.signed("PUT /data/a/b", "b")
            for key in ["a", "a/b/c", "a//c", "c/"] {
                #expect(
                    try await api.trySigned("PUT /data/\(key)", "x").s3Code == "InvalidArgument")
            }
            #expect(try await api.keys(in: "data") == ["a/b"])
        }
    }

    @Test func scopesAndOwnersApply() async throws {
        try await InProcessAPI.run { api in
            let root = try await api.addTree(["a": "a"], "name=other&cid-version=1")
            try await api.signed("PUT /own", as: "ingest")
            try await api.signed("PUT /own/a", "a", as: "ingest")
            try await api.signed("HEAD /own/a", as: "ingest")
            try await api.signed("GET /\(root)/a", as: "read")
            #expect(try await api.signed("GET /", as: "ingest").values(of: "Name") == ["own"])
            for (line, scope, code) in [
                ("GET /own/a", "ingest", "AccessDenied"),
                ("PUT /other/a", "ingest", "NoSuchBucket"),
                ("GET /\(root)", "ingest", "NoSuchBucket"),
                ("DELETE /own/a", "read", "AccessDenied"),
                ("GET /own", "metrics", "AccessDenied"),
                ("PUT /other--1/a", "admin", "AccessDenied"),
                ("GET /", "unknown", "InvalidAccessKeyId"),
            ] {
                #expect(
                    try await api.trySigned(line, as: scope).s3Code == code, "\(line) as \(scope)")
            }
            let copy = try await api.trySigned(
                "PUT /own/b", headers: ["x-amz-copy-source": "own/a"], as: "ingest")
            #expect(copy.s3Code == "AccessDenied")
        }
    }

    @Test func anotherOwnerCannotShadowAVersionOrARoot() async throws {
        try await InProcessAPI.run { api in
            let root = try await api.addTree(["a": "real"], "name=data&cid-version=1")
            try await api.signed("PUT /data--1", as: "ingest")
            try await api.signed("PUT /data--1/a", "fake", as: "ingest")
            #expect(try await api.signed("GET /data--1/a").body.lossyText == "real")
            #expect(try await api.signed("GET /data--1/a", as: "read").body.lossyText == "real")
            #expect(try await api.signed("GET /").values(of: "Name") == ["data"])
            #expect(
                try await api.trySigned("PUT /\(root)", as: "ingest").s3Code == "InvalidBucketName")
        }
    }

    @Test func anIdleDraftIsCommittedAfterItsDelay() async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data")
            try await api.perform(.post, "/catalog/data?auto-commit=10m")
            try await api.signed("PUT /data/a", "a")
            try await api.runS3Workers(after: 500)
            #expect(try await api.versionNumbers(of: "data") == [])
            try await api.runS3Workers(after: 601)
            #expect(try await api.keys(in: "data--1") == ["a"])
        }
    }

    @Test func onlyABucketWithoutObjectsAndVersionsIsDeleted() async throws {
        try await InProcessAPI.run { api in
            for bucket in ["drafted", "committed"] {
                try await api.signed("PUT /\(bucket)")
                try await api.signed("PUT /\(bucket)/a", "a")
                if bucket == "committed" { try await api.edit("/drafts/commit?name=\(bucket)") }
                #expect(try await api.trySigned("DELETE /\(bucket)").s3Code == "BucketNotEmpty")
                try await api.signed("DELETE /\(bucket)/a")
            }
            try await api.signed("DELETE /drafted")
            #expect(try await api.trySigned("DELETE /committed").s3Code == "BucketNotEmpty")
            #expect(try await api.signed("GET /").values(of: "Name") == ["committed"])
        }
    }
}

extension InProcessAPI {
    fileprivate func removeFirstVersion() async throws {
        try await perform(.post, "/catalog/data/prune?keep-last=1")
        try #require(try await versionNumbers(of: "data").count == 1)
    }
}
