import Foundation
import PeerRuntime
import Pinset
import ShardStorage

/// What each disk keeps of its server's configuration, for a data directory that replaces a lost one.
package struct ServerSettings: Codable, Equatable, Sendable {
    /// The settings that such a directory inherits, by name.
    package let inherited: [String: String]
    /// The names of the others that differ from their defaults. Their values may be secret.
    package let changed: [String]
    /// The fingerprints of the secrets that it trusts, once its cluster has rotated.
    package var secrets: [String]?

    package init(inherited: [String: String], changed: [String]) {
        (self.inherited, self.changed) = (inherited, changed)
    }

    /// The newest on some disks; `nil` if none has them, as after releases up to 0.4.0.
    package static func load(from disks: [String]) throws -> ServerSettings? {
        let facts = FactTable(try disks.flatMap { try FactFolder(in: $0).loadAll([.settings]) })
        return try facts[.settings, 0].map {
            try JSONDecoder().decode(Self.self, from: Data($0.value))
        }
    }

    package func facts(at driver: any ReplicatedState) -> any FactSource {
        Source(settings: self, driver: driver)
    }

    private struct Source: FactSource {
        let settings: ServerSettings
        let driver: any ReplicatedState

        func facts(after index: LogIndex?, _ save: ([Fact]) async throws -> Void) async throws {
            guard index == nil else { return }
            let encoder = JSONEncoder()
            encoder.outputFormatting = .sortedKeys
            let value = Array(try encoder.encode(settings))
            try await save([
                Fact(.settings, key: 0, sequence: driver.position.applied, value: value)
            ])
        }
    }
}
