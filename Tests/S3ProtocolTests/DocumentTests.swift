import Foundation
import S3Protocol
import Testing

struct DocumentTests {
    @Test func keysKeepTheirWhiteSpaceAndSigns() throws {
        let request = try #require(RecordedRequest.all.first { $0.operation == "DeleteObjects" })
        let keys = try Deletion(document: Array(request.body)).objects.map(\.key.lossyText)
        #expect(keys == ["a b/ü+%&=?#~*.txt", " <\r\n> "])
    }

    @Test func aDeletionRefusesAKeyThatIsLongerThanAnyPath() throws {
        func delete(_ byteCount: Int) throws -> Deletion {
            let key = String(repeating: "k", count: byteCount)
            return try Deletion(
                document: Array("<Delete><Object><Key>\(key)</Key></Object></Delete>".utf8))
        }
        #expect(try delete(32 << 10).objects.count == 1)
        let error = #expect(throws: S3Error.self) { try delete((32 << 10) + 1) }
        #expect(error?.code == .keyTooLong)
    }

    @Test func aDeletionRefusesManyDeepKeys() throws {
        func delete(_ count: Int, depth: Int) throws -> Deletion {
            let object = "<Object><Key>\(String(repeating: "a/", count: depth))f</Key></Object>"
            let objects = String(repeating: object, count: count)
            return try Deletion(document: Array("<Delete>\(objects)</Delete>".utf8))
        }
        #expect(try delete(1000, depth: 63).objects.count == 1000)
        #expect(try delete(1, depth: 1024).objects.count == 1)
        let error = #expect(throws: S3Error.self) { try delete(1000, depth: 64) }
        #expect(error?.code == .invalidRequest)
    }

    @Test func writtenTextIsReadBackUnchanged() throws {
        let text = "</Key>&amp;]]>\r\t\"ü"
        let document = XMLWriter.document("Root") { $0.add("Key", text) }
        let tree = try XMLTree(parsing: document, root: "Root")
        #expect(tree.children.map(\.content.lossyText) == [text])
    }

    @Test func anErrorHasOnlyCharactersThatXMLAllows() throws {
        let document = S3Error(.noSuchKey, "ü\u{FFFE}\u{FFFF}\u{1}").document(requestID: "1")
        #expect(try XMLTree(parsing: document, root: "Error")["Message"] == "ü???")
    }

    @Test func commentsPrefixesAndCDATAAreRead() throws {
        let text =
            "<!-- c --><s:A xmlns:s = 'x>' ><B/><C><![CDATA[<]]>&#x41;<!-- c -->z</C ></s:A>\n"
        #expect(try XMLTree(parsing: Array(text.utf8), root: "A")["C"] == "<Az")
    }

    @Test(arguments: [
        "", "<A>", "<A></B>", "<A/><A/>", "<B/>", "<A>&x;</A>", "<A b=c/>",
        "<!DOCTYPE A [<!ENTITY x 'y'>]><A/>", String(repeating: "<A>", count: 100_000),
    ])
    func malformedDocumentsAreRefused(text: String) {
        #expect(failure { try XMLTree(parsing: Array(text.utf8), root: "A") } == .malformedXML)
    }

    @Test func aCompletionIsCheckedAgainstTheStoredParts() throws {
        func complete(_ numbers: [Int], sizes: [Int], etag: String = "00") throws -> String? {
            let parts = numbers.map { "<Part><PartNumber>\($0)</PartNumber><ETag>00</ETag></Part>" }
            let text = "<CompleteMultipartUpload>\(parts.joined())</CompleteMultipartUpload>"
            var (object, part) = (ObjectAttributes(), ObjectAttributes())
            part.etag = etag
            try MultipartCompletion(head("POST", "/b/k"), document: Array(text.utf8))
                .complete(&object, checksum: nil, stored: sizes.map { ($0, part) })
            return object.etag
        }
        // The MD5 of two zero bytes.
        #expect(try complete([1, 3], sizes: [5 << 20, 1]) == "c4103f122d27677c9db144cae1394a66-2")
        #expect(failure { try complete([1, 2], sizes: [1, 1]) as Any } == .entityTooSmall)
        #expect(failure { try complete([2, 1], sizes: [1, 1]) as Any } == .invalidPartOrder)
        #expect(failure { try complete([1], sizes: [1], etag: "01") as Any } == .invalidPart)
        #expect(failure { try complete([], sizes: []) as Any } == .malformedXML)
    }
}
