import IngestAPI
import Pinset
import Testing

@testable import S3Server
@testable import ingestd

@Suite(.serialized) struct S3PageTests {
    @Test func aPageOfBucketsStartsAtItsTokenAndPrefix() async throws {
        try await InProcessAPI.run { api in
            for name in ["aaa", "baa", "bbb", "bcc", "ccc"] { try await api.signed("PUT /\(name)") }
            let page = try await api.signed("GET /?prefix=b&continuation-token=baa&max-buckets=1")
            #expect(page.values(of: "Name") == ["bbb"])
            #expect(page.values(of: "ContinuationToken") == ["bbb"])
            let rest = try await api.signed("GET /?continuation-token=bbb")
            #expect(rest.values(of: "Name") == ["bcc", "ccc"])
        }
    }

    @Test func pagesOfUploadsContinueWithinAKeyAndAfterAPrefix() async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data")
            var ids: [String] = []
            for key in ["a", "a", "b-1", "b-2", "c"] {
                ids += try await api.signed("POST /data/\(key)?uploads").values(of: "UploadId")
            }
            let (first, second) = (min(ids[0], ids[1]), max(ids[0], ids[1]))
            let list = "GET /data?uploads&delimiter=-&max-uploads=2"
            let page = try await api.signed("\(list)&key-marker=a&upload-id-marker=\(first)")
            #expect(page.values(of: "UploadId") == [second])
            #expect(page.values(of: "NextKeyMarker") == ["b-"])
            #expect(page.values(of: "IsTruncated") == ["true"])
            let last = try await api.signed("\(list)&key-marker=b-")
            #expect(last.values(of: "Key") == ["c"] && last.values(of: "IsTruncated") == ["false"])
            let beyond = try await api.signed("GET /data?uploads&prefix=b&key-marker=c")
            #expect(beyond.values(of: "Key").isEmpty)
        }
    }

    @Test func aListingOfUploadsReadsOnlyTheNewOnes() async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data")
            var ids: [String] = []
            for key in ["c", "a", "b"] {
                ids += try await api.signed("POST /data/\(key)?uploads").values(of: "UploadId")
            }
            let page = try await api.signed("GET /data?uploads&key-marker=a&max-uploads=1")
            #expect(page.values(of: "Key") == ["b"] && page.values(of: "IsTruncated") == ["true"])

            try await api.signed("DELETE /data/a?uploadId=\(ids[1])")
            let added = try await api.signed("POST /data/d?uploads").values(of: "UploadId")
            let state = try await api.daemon.peer.driver.read { $0 }
            let dataset = try #require(state.datasets(named: "data").first).id
            var read: [String] = []
            let known = try await api.daemon.s3.responder.store.openUploads.uploads(
                of: dataset, among: state.draftNames(of: dataset), ids: MultipartUpload.ids(among:)
            ) {
                read.append($0)
                return nil
            }
            #expect(read == added && known.map(\.id) == [ids[2], ids[0]])
            let all = try await api.signed("GET /data?uploads")
            #expect(all.values(of: "Key") == ["b", "c", "d"])
        }
    }
}
