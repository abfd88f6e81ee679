import IngestAPI
import Pinset
import S3Protocol
import Testing

@testable import ingestd

struct S3TagTests {
    private static let document =
        "<Tagging><TagSet><Tag><Key>team</Key><Value>a&amp;b</Value></Tag></TagSet></Tagging>"

    @Test(arguments: ["small", "empty", "large", "d/", "written"], ["", "&inline=true"])
    func taggingChangesNothingElse(key: String, options: String) async throws {
        try await InProcessAPI.run { api in
            let large = String(repeating: "x", count: key == "large" ? 2 << 20 : 0)
            try await api.addTree(
                ["small": "s", "empty": "", "large": large, "d/": ""],
                "name=data&cid-version=1" + options)
            try await api.signed("PUT /data/written", "w", headers: ["x-amz-meta-k": "v"])
            try await api.edit("/drafts/commit?name=data")
            func state() async throws -> [String?] {
                let reply = try await api.signed("GET /data/\(key)")
                let time = try await api.modificationTime(key, in: "data")
                return ["etag", "x-amz-meta-cid", "x-amz-meta-k"].map(reply.header) + ["\(time)"]
            }
            let before = try await state()
            for (method, values) in [("PUT", ["a&amp;b"]), ("DELETE", [])] {
                try await api.signed("\(method) /data/\(key)?tagging", Self.document)
                #expect(try await api.tagValues("data/\(key)") == values)
                #expect(try await state() == before)
                try await api.edit("/drafts/commit?name=data")
                #expect(try await api.tagValues("data/\(key)") == values)
                #expect(try await state() == before)
            }
            #expect(try await api.versionNumbers(of: "data").count == 2)
        }
    }

    @Test(arguments: ["new", nil], [false, true])
    func aTagDoesNotUndoALaterWrite(content: String?, wasInDraft: Bool) async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["d/a": "old", "b": "b"], "name=data")
            if wasInDraft {
                try await api.signed("PUT /data/d/a", "drafted")
                try await api.signed("PUT /data/d/a?tagging", Self.document)
                try await api.edit("/drafts/commit?name=data")
                #expect(try await api.tagValues("data/d/a") == ["a&amp;b"])
                try await api.signed("DELETE /data/d/a?tagging")
            }
            for key in ["d/a", "b"] {
                try await api.signed("PUT /data/\(key)?tagging", Self.document)
            }
            if let content {
                try await api.put(["f": content], "name=data&target=d/a")
            } else {
                try await api.edit("/edits/remove?name=data&path=d")
            }
            for isCommitted in [false, true] {
                if isCommitted { try await api.edit("/drafts/commit?name=data") }
                #expect(try await api.keys(in: "data") == ["b"] + (content == nil ? [] : ["d/a"]))
                #expect(try await api.tagValues("data/b") == ["a&amp;b"])
                guard let content else { continue }
                #expect(try await api.signed("GET /data/d/a").text == content)
                #expect(try await api.tagValues("data/d/a").isEmpty)
            }
        }
    }

    @Test func aTagOnADirectoryDoesNotReplaceALaterFile() async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["d/": "", "b": "b"], "name=data")
            try await api.signed("PUT /data/d/?tagging", Self.document)
            try await api.edit("/edits/remove?name=data&path=d")
            try await api.put(["f": "file"], "name=data&target=d")
            try await api.edit("/drafts/commit?name=data")
            #expect(try await api.signed("GET /data/d").text == "file")
        }
    }

    @Test func aCopyKeepsOrReplacesTagsAndAPutDropsThem() async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data")
            try await api.signed("PUT /data/a", "a", headers: ["x-amz-tagging": "k=1&l=2"])
            #expect(try await api.signed("HEAD /data/a").header("x-amz-tagging-count") == "2")
            let copy = ["x-amz-copy-source": "data/a", "x-amz-tagging": "k=3"]
            for (directive, values) in [("metadata", ["1", "2"]), ("tagging", ["3"])] {
                let headers = copy.merging(["x-amz-\(directive)-directive": "REPLACE"]) { $1 }
                try await api.signed("PUT /data/b", headers: headers)
                #expect(try await api.tagValues("data/b") == values)
            }
            try await api.signed("PUT /data/a", "a")
            #expect(try await api.tagValues("data/a") == [])
        }
    }

    @Test func bucketTagsAreOneEntryOfTheDatasetsMetadata() async throws {
        try await InProcessAPI.run { api in
            try await api.signed(
                "PUT /data",
                "<CreateBucketConfiguration><Tags><Tag><Key>k</Key><Value>first</Value></Tag></Tags>"
                    + "</CreateBucketConfiguration>")
            #expect(try await api.tagValues("data") == ["first"])
            try await api.signed("PUT /data?tagging", Self.document)
            try await api.addTree(["a": "a"], "name=data&meta-project=x")
            #expect(try await api.tagValues("data") == ["a&amp;b"])
            try await api.signed("DELETE /data?tagging")
            #expect(try await api.trySigned("GET /data?tagging").s3Code == "NoSuchTagSet")
            let metadata = try await api.daemon.peer.driver.read {
                $0.datasets(named: "data").map(\.policy.metadata.dictionary)
            }
            #expect(metadata == [["project": "x"]])
        }
    }

    @Test func onlyWritersChangeTagsAndACLs() async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["a": "a"], "name=data")
            for path in ["?tagging", "/a?tagging", "?acl", "/a?acl"] {
                for (bucket, scope, code) in [
                    ("data", "read", "AccessDenied"), ("data", "ingest", "NoSuchBucket"),
                    ("data--1", "admin", "AccessDenied"),
                ] {
                    let reply = try await api.trySigned(
                        "PUT /\(bucket)\(path)", Self.document, as: scope)
                    #expect(reply.s3Code == code, "\(bucket)\(path) as \(scope)")
                }
            }
            let missing = try await api.trySigned("PUT /data/b?tagging", Self.document)
            #expect(missing.s3Code == "NoSuchKey")
        }
    }
}

extension InProcessAPI {
    fileprivate func tagValues(_ path: String) async throws -> [String] {
        try await signed("GET /\(path)?tagging").values(of: "Value")
    }
}
