import Foundation
import HTTPTypes
import Testing
import Yams

@testable import IngestServer
@testable import ingestd

/// `openapi.yaml` is what the code says.
struct DescriptionTests {
    private static let sources = URL(filePath: #filePath).deletingLastPathComponent()
        .appending(path: "../../Sources/ingestd").standardized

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

    @Test func operationsAreThoseOfTheRoutesWithTheirScopes() throws {
        let paths = try Self.paths()
        #expect(paths.count > 20)
        for (path, described) in paths {
            let segments = path.split(separator: "/").map { Array($0.utf8) }
            let methods = described.operations.keys.compactMap {
                HTTPRequest.Method($0.uppercased())
            }
            // Most are a GET whose body is left out.
            let hasOwnHead = Route.match(.head, segments).route != Route.match(.get, segments).route
            let allowed = Route.match(.get, segments).allowedMethods.filter {
                $0 != .head || hasOwnHead
            }
            #expect(Set(methods) == Set(allowed), "\(path)")
            for method in methods {
                let operation = described.operations[method.rawValue.lowercased()]
                let scopes = operation?.security?.flatMap { $0["token"] ?? [] } ?? []
                let route = try #require(Route.match(method, segments).route)
                #expect(
                    Set(scopes) == Set(route.scopes.map(\.rawValue)), "\(method.rawValue) \(path)")
            }
        }
    }

    @Test func everyRouteIsDescribed() throws {
        let file = Self.sources.appending(path: "HTTP/Route.swift")
        let labels = try String(contentsOf: file, encoding: .utf8).matches(of: /: "(\/[^"]+)"/)
        #expect(Set(labels.map { String($0.output.1) }) == Set(try Self.paths().keys))
    }
}
