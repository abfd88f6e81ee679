import IngestAPI
import Testing

@testable import IngestClient

struct SavedUploadsTests {
    @Test func everyKindHasItsReleasedJSON() throws {
        let base = SavedUpload.Base(root: "r", isComplete: true)
        let texts: [(SavedUpload, String)] = [
            (
                .body(.init(upload: "u", seed: [1, .max], byteCount: 5, fingerprints: [0, 6])),
                #"{"bodyByteCount":5,"fingerprints":[0,6],"seed":[1,18446744073709551615],"upload":"u"}"#
            ),
            (
                .group(leader: "u"),
                #"{"bodyByteCount":0,"fingerprints":[],"isGroup":true,"seed":[],"upload":"u"}"#
            ),
            (
                .refusal(upload: "u", fingerprint: 7),
                #"{"bodyByteCount":0,"fingerprints":[7],"seed":[],"upload":"u"}"#
            ),
            (
                .mirror(.init(seed: [1, 2], fingerprints: [3, 4], base: base, predecessor: "p")),
                #"{"base":{"isComplete":true,"root":"r"},"bodyByteCount":0,"fingerprints":[3,4],"#
                    + #""predecessor":"p","seed":[1,2],"upload":""}"#
            ),
        ]
        for (upload, text) in texts {
            #expect(String(decoding: try JSONBody.encode(upload), as: UTF8.self) == text)
            #expect(try JSONBody.decode(SavedUpload.self, from: Array(text.utf8)) == upload)
        }
    }

    @Test func fingerprintsHashTheirReleasedText() {
        #expect(
            EntryFingerprint.text(.directory, .none)
                == "directory EntryMetadata(mode: nil, mtime: nil)")
        #expect(
            EntryFingerprint.text(
                .file, .init(mode: 420, mtime: .init(seconds: -5, nanoseconds: 7)))
                == "file EntryMetadata(mode: Optional(420), mtime: "
                + "Optional(Importer.UnixFSTime(seconds: -5, nanoseconds: 7)))")
    }
}
