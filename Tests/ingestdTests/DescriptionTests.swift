import Foundation
import HTTPTypes
import Pinset
import Testing
import Yams

@testable import IngestServer

/// `openapi.yaml` is what the code says.
struct DescriptionTests {
    private static let sources = URL(filePath: #filePath).deletingLastPathComponent()
        .appending(path: "../../Sources/WebAssets").standardized

    private struct Operation: Decodable {
        /// Each of them is one way in.
        var security: [[String: [String]]]?
    }

    private struct Description: Decodable {
        var paths: [String: Path]
    }

    private struct Path: Decodable {
        var operations: [String: Operation] = [:]

        private struct Key: CodingKey {
            let stringValue: String
            let intValue: Int? = nil

            init(_ text: String) { stringValue = text }
            init?(stringValue: String) { self.init(stringValue) }
            init?(intValue: Int) { nil }
        }

        init(from decoder: any Decoder) throws {
            let container = try decoder.container(keyedBy: Key.self)
            for key in container.allKeys where key.stringValue != "parameters" {
                operations[key.stringValue] = try container.decode(Operation.self, forKey: key)
            }
        }
    }

    private static func paths() throws -> [String: Path] {
        let file = sources.appending(path: "Description/openapi.yaml")
        let text = try String(contentsOf: file, encoding: .utf8)
        return try YAMLDecoder().decode(Description.self, from: text).paths
    }

    @Test func operationsAreThoseOfTheRoutesWithTheirScopes() async throws {
        let paths = try Self.paths()
        try await InProcessAPI.run { api in
            let table = api.responder.table
            #expect(Set(table.routes.map(\.label)).symmetricDifference(paths.keys) == [])
            for (path, described) in paths {
                let segments = try RequestTarget(path).path
                for method: HTTPRequest.Method in [
                    .get, .head, .post, .put, .patch, .delete, .options,
                ] {
                    // A method without a route of its own must not be described.
                    let route = try? table.match(method, segments).route
                    let declared: [String]? =
                        route?.method == method ? route?.scopes.map(\.rawValue) : nil
                    let operation = described.operations[method.rawValue.lowercased()]
                    let documented: [String]? = operation.map {
                        ($0.security ?? []).flatMap { $0["token"] ?? [] }
                    }
                    #expect(documented?.sorted() == declared?.sorted(), "\(method) \(path)")
                }
            }
        }
    }
}
