import ClusterCore
import IngestAPI
import Pinset

extension ClusterMode {
    /// As the API calls it.
    var name: String {
        switch self {
        case .readOnly: "read-only"
        case .balancing: "balancing"
        }
    }
}

extension LocalPeer {
    /// - Throws: When an operator has said that nothing is to be added or removed.
    func checkIsWritable() async throws {
        let isReadOnly = try await driver.read { $0.modes.contains(.readOnly) }
        guard isReadOnly else { return }
        throw Problem(
            .readOnly,
            "the cluster is read-only; retry after the operator runs `ingest-cli read-only off`",
            retryAfterSeconds: 60)
    }
}

/// What an operator turns on and off, and what the cluster makes of it.
extension StateRoutes {
    func modes() async throws -> [String: Bool] {
        let modes = try await peer.driver.read { $0.modes }
        return Dictionary(
            uniqueKeysWithValues: ClusterMode.allCases.map { ($0.name, modes.contains($0)) })
    }

    func setMode(_ name: String, isOn: Bool) async throws -> [String: Bool] {
        guard let mode = ClusterMode.allCases.first(where: { $0.name == name }) else {
            let known = ClusterMode.allCases.map(\.name).joined(separator: " or ")
            throw Problem(.notFound, "unknown mode '\(name.prefix(40))'; expected \(known)")
        }
        try await peer.driver.perform(.setMode(mode, isOn: isOn))
        return try await modes()
    }

    func balance() async throws -> BalanceDocument {
        let (plan, members, isOn) = try await peer.driver.read(.plain) { state in
            (
                state.balancePlan(limit: BalanceDocument.moveLimit), state.members,
                state.modes.contains(.balancing)
            )
        }
        var after = Dictionary(
            uniqueKeysWithValues: members.map { ($0.peer, $0.usedByteCount + $0.reservedByteCount) }
        )
        for move in plan.moves {
            after[move.from, default: 0] -= move.fileByteCount
            after[move.to, default: 0] += move.fileByteCount
        }
        return BalanceDocument(
            isOn: isOn, leastBytes: UInt64(plan.leastByteCount),
            moves: plan.moves.map {
                .init(
                    shard: $0.shard.description, from: $0.from.description, to: $0.to.description,
                    bytes: UInt64($0.fileByteCount))
            },
            peers: members.map {
                .init(
                    id: $0.peer.description, name: $0.name,
                    capacityBytes: UInt64($0.capacityByteCount),
                    bytesBefore: UInt64($0.usedByteCount + $0.reservedByteCount),
                    bytesAfter: UInt64(max(0, after[$0.peer] ?? 0)))
            })
    }
}
