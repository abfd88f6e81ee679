import Multiformats
import Testing

@testable import Importer

struct DagJSONLinkTests {
    private func links(_ text: String) throws -> [CID] {
        try Array(text.utf8).withUnsafeBytes { try DagJSONLinkScanner.links(in: $0) }
    }

    @Test(arguments: [
        (#"{"/":"bafkqaaa"}"#, 1), (#" { "\/" : "\u0062afkqaaa" } "#, 1),
        (#"[{"a":[{"/":"bafkqaaa"},-1.5e+3,null],"b":{}},{"/":{"/":"bafkqaaa"}}]"#, 2),
        (#"{"/":{"bytes":"AA"}}"#, 0), (#"{"/":"bafkqaaa","a":true}"#, 0),
        (#""{\"/\":\"bafkqaaa\"}""#, 0), ("0", 0), ("[]", 0),
    ])
    func linksAreFound(text: String, count: Int) throws {
        let expected = Array(repeating: try CID("bafkqaaa"), count: count)
        #expect(try links(text) == expected)
    }

    @Test(arguments: [
        "", "[", "[1,]", "[}", "{1:2}", "01", "1.", "nul", "{} {}", #""\x""#, #""\u12""#, #"{"a"}"#,
        #"{"/":"no CID"}"#, #"{"/":"bafkqaaa""#,
    ])
    func malformedBlocksAreRejected(text: String) {
        #expect(throws: DagJSONScanError.self) { try links(text) }
    }
}
