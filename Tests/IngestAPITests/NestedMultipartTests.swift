import Importer
import Testing

@testable import IngestAPI

struct NestedMultipartTests {
    private func text(_ bytes: some Collection<UInt8>) -> String {
        String(decoding: bytes, as: UTF8.self)
    }

    private func mixed(_ body: [UInt8], parameters: String = "; boundary=inner") -> [UInt8] {
        Form.head(
            "Content-Disposition: form-data; name=\"file\"",
            "Content-Type: multipart/mixed" + parameters, data: text(body))
    }

    /// Describes the entries of a form, restoring the reader from its saved state after each piece.
    private func read(
        _ pieces: [[UInt8]], editState: (String) -> String = { $0 }
    ) throws -> String {
        let boundary = try MultipartBoundary(Array(Form.boundary.utf8))
        var reader = UploadReader(boundary: boundary)
        var found = ""
        for piece in pieces {
            try piece.withUnsafeBytes { bytes in
                var input = bytes
                while let event = try reader.next(&input) {
                    switch event {
                    case .beginFile(let entry): found += "\(text(entry.path.joined))="
                    case .data(let bytes): found += text(bytes)
                    case .endFile: found += ";"
                    case .directory(let entry): found += "\(text(entry.path.joined))/;"
                    case .symlink(let entry, let target):
                        found += "\(text(entry.path.joined))->\(text(target));"
                    }
                }
            }
            let saved = editState(text(try JSONBody.encode(reader.state)))
            let state = try JSONBody.decode(UploadReader.State.self, from: Array(saved.utf8))
            reader = UploadReader(boundary: boundary, resuming: state)
        }
        try reader.finish()
        return found
    }

    @Test func nestedPartsAreEntriesAndResumeAtAnyByte() throws {
        let nearBoundaries = "x\r\n--inne\r\n--acceptance-\r\n--innerx"
        let inner = Form.body(
            Form.head("Content-Disposition: attachment; filename=\"a\"", data: nearBoundaries),
            Form.part("d", [], type: "application/x-directory"),
            Form.part("l", type: "application/symlink"), Form.part("e", []), boundary: "inner")
        let second = Array(Form.body(Form.part("b"), boundary: "inner").dropLast(2))
        let body = Form.body(Form.part("first"), mixed(inner), mixed(second), Form.part("last"))
        let expected = "first=data;a=\(nearBoundaries);d/;l->data;e=;b=data;last=data;"
        #expect(try read(body.map { [$0] }) == expected)
        for cut in body.indices {
            #expect(try read([Array(body[..<cut]), Array(body[cut...])]) == expected)
        }
    }

    @Test func namedMultipartPartRemainsOneFile() throws {
        let mail = Form.body(Form.part("a"), boundary: "inner")
        let body = Form.body(Form.part("mail", mail, type: "multipart/mixed; boundary=inner"))
        #expect(try read([body]) == "mail=\(text(mail));")
    }

    @Test func malformedNestingIsRejected() {
        let valid = Form.body(Form.part("a"), boundary: "inner")
        let cases: [([UInt8], String)] = [
            (
                mixed(Form.body(Form.part("a"), boundary: "inner", isWhole: false)),
                "part 1, nested part 1: the body is truncated"
            ),
            (mixed(valid, parameters: ""), "needs a boundary"),
            (mixed(valid, parameters: "; boundary=other"), "no boundary line"),
            (mixed(Form.body(boundary: "inner")), "nested body: the body is empty"),
            (
                mixed(Form.body(mixed(valid), boundary: "mid"), parameters: "; boundary=mid"),
                "one level deep"
            ),
        ]
        for (part, message) in cases {
            let error = #expect(throws: UploadError.self) {
                try read([Form.body(part, mixed(valid))])
            }
            #expect(error?.description.contains(message) == true)
        }
    }

    @Test func readerThatIgnoresNestedStateFailsInsteadOfStoringFraming() {
        let file = Form.part("a", [UInt8](repeating: 120, count: 200))
        let body = Form.body(mixed(Form.body(file, boundary: "inner")))
        #expect(throws: UploadError.self) {
            try read([Array(body.dropLast(100)), Array(body.suffix(100))]) {
                $0.replacing("\"nested", with: "\"unknown")
            }
        }
    }
}
