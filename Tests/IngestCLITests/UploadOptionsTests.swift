import FileImport
import IngestAPI
import Testing

@testable import IngestClient

struct UploadOptionsTests {
    @Test func theLibrarySendsTheVersionOptionsAndLeavesTheRestToThePolicy() throws {
        var options = UploadOptions(name: "photos")
        (options.message, options.ifVersion) = ("first", 0)
        let items = try options.parameters(for: FileTree("photos")).pin.queryItems
        #expect(QueryString.encode(items) == "name=photos&message=first&if-version=0")
    }

    @Test func theLibraryCanAskForTheAutomaticRedundancy() throws {
        let options = UploadOptions(redundancy: .automatic)
        let items = try options.parameters(for: FileTree("photos")).pin.queryItems
        #expect(QueryString.encode(items) == "replication=auto")
    }
}
