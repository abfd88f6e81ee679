import IngestAPI
import S3Protocol
import Testing

struct S3ClientDefaultTests {
    private func withObject(_ body: (InProcessAPI) async throws -> Void) async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data")
            try await api.signed(
                "PUT /data/a%20b", "space", headers: ["cache-control": "max-age=1", "expires": "0"])
            try await body(api)
        }
    }

    @Test func aPlusInACopysSourceIsASpaceOnlyIfThereIsNoSuchKey() async throws {
        try await withObject { api in
            func copy(_ source: String) async throws -> String? {
                let reply = try await api.trySigned(
                    "PUT /data/copy", headers: ["x-amz-copy-source": "data/" + source])
                if let code = reply.s3Code { return code }
                return try await api.signed("GET /data/copy").body.lossyText
            }
            #expect(try await [copy("a+b"), copy("a%2Bb")] == ["space", "NoSuchKey"])
            try await api.signed("PUT /data/a%2Bb", "plus")
            #expect(try await [copy("a+b"), copy("a%20b")] == ["plus", "space"])
        }
    }

    @Test func aCopyChecksTheOwnerOfItsSource() async throws {
        try await withObject { api in
            let owner = try await api.signed("GET /data?acl").values(of: "ID")[0]
            for (expected, status) in [(owner, 200), ("another", 403)] {
                let headers = [
                    "x-amz-copy-source": "data/a%20b",
                    "x-amz-source-expected-bucket-owner": expected,
                ]
                #expect(try await api.trySigned("PUT /data/c", headers: headers).status == status)
            }
        }
    }

    @Test(arguments: ["/data?acl", "/data/a%20b?acl"])
    func onlyThePrivateACLCanBeSet(target: String) async throws {
        try await withObject { api in
            let acl = try await api.signed("GET " + target).body.lossyText
            try await api.signed("PUT " + target, acl)
            try await api.signed("PUT " + target, headers: ["x-amz-acl": "private"])
            let grant =
                "<Grant><Grantee><URI>all</URI></Grantee><Permission>READ</Permission></Grant>"
            let wider = acl.replacing("</Grant>", with: "</Grant>" + grant)
            #expect(try await api.trySigned("PUT " + target, wider).status == 501)
            #expect(try await api.trySigned("GET /data/none?acl").s3Code == "NoSuchKey")
            #expect(try await api.signed("GET /data/a%20b").body.lossyText == "space")
        }
    }

    @Test func aNotModifiedResponseHasTheCachingHeaders() async throws {
        try await withObject { api in
            let reply = try await api.trySigned("GET /data/a%20b", headers: ["if-none-match": "*"])
            #expect(reply.status == 304)
            #expect(["cache-control", "expires"].map(reply.header) == ["max-age=1", "0"])
        }
    }

    @Test func deleteObjectsChecksEachETag() async throws {
        try await withObject { api in
            let etag = try #require(try await api.signed("PUT /data/c", "c").header("etag"))
            let objects = ["a b", "c"].map {
                "<Object><Key>\($0)</Key><ETag>\(etag)</ETag></Object>"
            }
            let reply = try await api.signed(
                "POST /data?delete", "<Delete>\(objects.joined())</Delete>")
            #expect(reply.values(of: "Code") == ["PreconditionFailed"])
            #expect(try await api.keys(in: "data") == ["a b"])
        }
    }

    @Test func aPathThatIsLongerThanAKeyCanBeReadAndDeleted() async throws {
        try await InProcessAPI.run { api in
            let path = String(repeating: String(repeating: "d", count: 200) + "/", count: 6) + "f"
            try await api.addTree([path: "long"], "name=data")
            #expect(try await api.signed("GET /data/\(path)").body.lossyText == "long")
            #expect(try await api.trySigned("PUT /data/\(path)").s3Code == "KeyTooLongError")
            try await api.signed("DELETE /data/\(path)")
            #expect(try await api.keys(in: "data") == [])
        }
    }

    @Test func aReaderListsUploadsAndACompletionHasAnAbsoluteLocation() async throws {
        try await withObject { api in
            let id = try await api.signed("POST /data/p?uploads").values(of: "UploadId")[0]
            let part = try await api.signed("PUT /data/p?uploadId=\(id)&partNumber=1", "p")
            #expect(
                try await api.signed("GET /data?uploads", as: "read").values(of: "Key") == ["p"])
            let parts = try await api.signed("GET /data/p?uploadId=\(id)", as: "read")
            #expect(parts.values(of: "Size") == ["1"])
            let listed =
                "<Part><PartNumber>1</PartNumber><ETag>\(part.header("etag")!)</ETag></Part>"
            let reply = try await api.signed(
                "POST /data/p?uploadId=\(id)",
                "<CompleteMultipartUpload>\(listed)</CompleteMultipartUpload>")
            #expect(reply.values(of: "Location") == ["http://localhost/data/p"])
        }
    }

    @Test func anObjectHasNoAnnotations() async throws {
        try await withObject { api in
            let reply = try await api.signed("GET /data/a%20b?annotation")
            #expect(reply.values(of: "AnnotationCount") == ["0"])
        }
    }
}
