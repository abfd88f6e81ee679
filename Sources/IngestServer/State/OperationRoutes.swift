import ClusterCore
import Hummingbird
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import ShardReading

extension ClusterMode {
    /// As the API calls it.
    var name: String {
        switch self {
        case .readOnly: "read-only"
        case .balancing: "balancing"
        }
    }
}

/// What an operator turns on and off, and what the cluster makes of it.
struct OperationRoutes: Sendable {
    let localID: PeerID
    let localName: String
    let driver: any ReplicatedState
    let scrubber: Scrubber
    let shards: ShardReader

    var routes: [Route] {
        [
            Route(.get, "/modes", scopes: [.read]) { _ in try .json(await modes()) },
            Route(.post, "/modes/{name}", scopes: [.admin]) {
                try .json(await setMode($0.argument, isOn: true))
            },
            Route(.delete, "/modes/{name}", scopes: [.admin]) {
                try .json(await setMode($0.argument, isOn: false))
            },
            Route(.get, "/balance", scopes: [.read]) { _ in
                try .json(await BalanceDocument(reading: driver))
            },
            Route(.get, "/scrub", scopes: [.read], freshness: .local) { _ in try .json(scrubStatus)
            },
            Route(.post, "/scrub", scopes: [.admin], freshness: .local) { _ in
                try .json(beginScrub())
            },
            Route(.get, "/state/digest", scopes: [.read], freshness: .local, availability: .always)
            { _ in try .json(await stateDigest()) },
        ]
    }

    private var scrubStatus: ScrubStatus {
        let round = scrubber.state
        return ScrubStatus(
            peer: localID.description, peername: localName, began: round.beganAt.map(WallTime.init),
            ended: round.endedAt.map(WallTime.init), bytes: UInt64(round.byteCount),
            whole: round.wholeCount, damaged: round.damagedCount)
    }

    private func beginScrub() throws -> ScrubStatus {
        shards.forgetFindings()
        guard scrubber.begin() else {
            throw Problem(
                .conflict, "scrubbing is disabled on this server because storage.scrub-rate is 0")
        }
        return scrubStatus
    }

    /// What tells whether this peer agrees with another one that has applied as much.
    private func stateDigest() async throws -> StateDigestDocument {
        let digest = try await driver.stateDigest()
        return StateDigestDocument(
            appliedIndex: digest.appliedIndex.description, digest: Hexadecimal.text(digest.digest))
    }

    private func modes() async throws -> [String: Bool] {
        let modes = try await driver.read { $0.modes }
        return Dictionary(
            uniqueKeysWithValues: ClusterMode.allCases.map { ($0.name, modes.contains($0)) })
    }

    private func setMode(_ name: String, isOn: Bool) async throws -> [String: Bool] {
        guard let mode = ClusterMode.allCases.first(where: { $0.name == name }) else {
            let known = ClusterMode.allCases.map(\.name).joined(separator: " or ")
            throw Problem(.notFound, "unknown mode '\(name.prefix(40))'; expected \(known)")
        }
        try await driver.perform(.setMode(mode, isOn: isOn))
        return try await modes()
    }
}
