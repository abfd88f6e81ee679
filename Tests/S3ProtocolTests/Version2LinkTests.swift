import Foundation
import IngestAPI
import S3Protocol
import Testing

/// Links and forms that botocore has signed, valid for an hour.
struct PresignedVectors: Decodable {
    struct Link: Decodable, Sendable {
        let method: String
        var url: String
    }

    static let file = try! JSONDecoder().decode(
        Self.self,
        from: Data(
            contentsOf: URL(fileURLWithPath: #filePath).deletingLastPathComponent()
                .appendingPathComponent("Vectors/presigned.json")))

    let secret: String
    let time: Int64
    let links: [Link]
    let forms: [[String: String]]
}

struct Version2LinkTests {
    private static let file = PresignedVectors.file

    private func verify(
        _ link: PresignedVectors.Link, adding query: String = "", headers: [String: String] = [:],
        secret: String = file.secret, after seconds: Int64 = 0
    ) -> S3Error.Code? {
        let rest = link.url.dropFirst("http://".count)
        let host = String(rest.prefix { $0 != "/" })
        return failure {
            let request = try S3Request(
                head(
                    link.method, rest.dropFirst(host.count) + query,
                    headers.merging(["host": host]) { given, _ in given }), domains: ["localhost"])
            return try #require(try Version2Link(request))
                .verify(secret: secret, now: WallTime(seconds: Self.file.time + seconds))
        }
    }

    @Test(arguments: file.links)
    func aLinkIsValidWithItsSecretUntilItExpires(link: PresignedVectors.Link) {
        #expect(verify(link, after: 3590) == nil)
        #expect(verify(link, after: 3610) == .accessDenied)
        #expect(verify(link, secret: "other") == .signatureDoesNotMatch)
    }

    @Test(arguments: file.links)
    func aLinkCannotBeChanged(link: PresignedVectors.Link) {
        for (old, new) in [("photos", "others"), ("Expires=", "Expires=1")] {
            var changed = link
            changed.url.replace(old, with: new)
            #expect(verify(changed) == .signatureDoesNotMatch)
        }
        #expect(verify(link, adding: "&x-amz-meta-z=1") == .signatureDoesNotMatch)
        #expect(verify(link, headers: ["x-amz-meta-z": "1"]) == .signatureDoesNotMatch)
    }

    @Test func aLinkCannotBecomeAnotherCall() {
        let (upload, part) = (Self.file.links[1], Self.file.links[2])
        for query in ["&tagging", "&acl", "&x-amz-copy-source=b/k"] {
            #expect(verify(upload, adding: query) != nil)
        }
        #expect(verify(part, adding: "&X-Amz-Copy-Source=b/k") == .signatureDoesNotMatch)
        #expect(verify(part, headers: ["host": "others.localhost"]) == .signatureDoesNotMatch)
    }

    @Test func oneFieldCannotStandForTwo() {
        var link = Self.file.links[1]
        link.url.replace("&x-amz-tagging=a%3Db", with: "")
        link.url.replace("x-amz-meta-k=v", with: "x-amz-meta-k=v%0Ax-amz-tagging:a%3Db")
        #expect(verify(link) == .signatureDoesNotMatch)
    }

    @Test func onlyASignedContentTypeIsBinding() {
        let (typed, untyped) = (Self.file.links[1], Self.file.links[2])
        #expect(verify(typed, headers: ["content-type": "a/b"]) == nil)
        #expect(verify(typed, headers: ["content-type": "c/d"]) == .signatureDoesNotMatch)
        #expect(verify(untyped, headers: ["content-type": "c/d"]) == nil)
    }
}
