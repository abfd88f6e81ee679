import IngestAPI
import Testing

@testable import IngestClient

struct SavedUploadsTests {
    /// A form, a group and a refusal. Any upload can be continued by its ID alone.
    @Test(arguments: [
        #"{"bodyByteCount":5,"fingerprints":[7],"seed":[1,18446744073709551615],"upload":"u"}"#,
        #"{"bodyByteCount":0,"fingerprints":[7],"isGroup":true,"seed":[],"upload":"u"}"#,
        #"{"bodyByteCount":0,"fingerprints":[7],"seed":[],"upload":"u"}"#,
    ])
    func theStateOfEarlierReleasesLeadsToItsUpload(text: String) throws {
        let saved = try JSONBody.decode(SavedUpload.self, from: Array(text.utf8))
        #expect(saved == SavedUpload(upload: "u", fingerprints: [7]))
    }
}
