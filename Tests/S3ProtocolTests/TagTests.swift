import S3Protocol
import Testing

struct TagTests {
    @Test func tagsSurviveStorageAndDocuments() throws {
        let tags = try TagSet(query: "z=%25%26%2B%3D%3C+&%C3%BC&a=b=c", limit: 3)
        #expect(
            tags.tags.map { [$0.key, $0.value] } == [["a", "b=c"], ["z", "%&+=< "], ["ü", ""]])
        #expect(try TagSet(query: #require(tags.stored), limit: 3) == tags)
        #expect(try TagSet(document: tags.document, limit: 3) == tags)
    }

    @Test(arguments: [
        "a&b&c", "a=1&a=2", "=v", "a=%", "a=%FF", "a=%0A", "a=%EF%BF%BF",
        String(repeating: "k", count: 129), "k=" + String(repeating: "v", count: 257),
    ])
    func invalidTagsAreRefused(query: String) {
        #expect(failure { try TagSet(query: query, limit: 2) } == .invalidTag)
    }
}
