import Foundation
import IngestClient
import Testing

@testable import LogTestSupport

/// The library makes no copy of a dataset that lacks its uncommitted S3 objects (RFC 0058).
struct UncommittedObjectsTests {
    /// The root is an inline CID of the text "old", so a read requests no block.
    private static func makeServer() async throws -> CannedServer {
        try await CannedServer { request in
            let isIncomplete = !request.contains("latest")
            return .success(
                """
                {"root": "bafkqaa3pnrsa", "path": "", "name": "set", "incomplete": \(isIncomplete)}
                """)
        }
    }

    @Test func aDownloadSavesNothingUnlessItNamesAVersion() async throws {
        let server = try await Self.makeServer()
        let service = IngestService(address: server.url)
        let path = NSTemporaryDirectory() + "download-" + UUID().uuidString
        // A leftover file does not affect other tests.
        defer { try? FileManager.default.removeItem(atPath: path) }

        let failure = try await #require(throws: ServiceFailure.self) {
            try await service.download("set", to: path)
        }
        #expect(failure.code == "uncommitted-objects")
        #expect(failure.description.contains("set@latest"))
        #expect(!FileManager.default.fileExists(atPath: path))

        try await service.download("set@latest", to: path)
        #expect(try String(contentsOfFile: path, encoding: .utf8) == "old")
        withExtendedLifetime(server) {}
    }

    @Test func aReadReturnsNothingUnlessItNamesAVersion() async throws {
        let server = try await Self.makeServer()
        let service = IngestService(address: server.url)
        var content: [UInt8] = []

        let failure = try await #require(throws: ServiceFailure.self) {
            try await service.read("set") { content += $0 }
        }
        #expect(failure.code == "uncommitted-objects")

        try await service.read("set@latest") { content += $0 }
        #expect(content == Array("old".utf8))
        withExtendedLifetime(server) {}
    }
}
