import ClusterCore
import Hummingbird
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset

/// Tokens that are good on all peers.
struct TokenRoutes: Sendable {
    private static let tokenByteCount = 24

    let driver: any ReplicatedState
    let liveness: LivenessMonitor
    let isAuthenticationEnabled: Bool

    var routes: [Route] {
        [
            Route(.get, "/tokens", scopes: [.admin]) { _ in try .lines(await tokens()) },
            Route(.post, "/tokens", scopes: [.admin]) { try .json(await addToken($0.query())) },
            Route(.delete, "/tokens/{id}", scopes: [.admin]) { try await removeToken($0.argument) },
        ]
    }

    private func tokens() async throws -> [TokenDocument] {
        try await driver.read { $0.allTokens }.map { Self.document($0) }
    }

    /// Makes a token. It is told once and kept nowhere.
    private func addToken(_ query: [QueryItem]) async throws -> TokenDocument {
        let parameters = try TokenParameters(parsing: query, now: .now)
        guard isAuthenticationEnabled else {
            throw Problem(
                .conflict,
                "authentication is disabled; set api.token-file to a file with an admin token first"
            )
        }
        try await checkVersions()
        let scopes = try parameters.scopes.map { name in
            guard let scope = AccessScope(rawValue: name) else {
                let known = AccessScope.allCases.map(\.rawValue).joined(separator: ", ")
                throw Problem(
                    .badParameter,
                    "unknown scope '\(name.prefix(40))'; valid scopes are \(known)")
            }
            return scope
        }
        guard !scopes.isEmpty else {
            throw Problem(
                .badParameter, "parameter 'scopes' is required, e.g. scopes=read,ingest")
        }
        let text = Hexadecimal.text(
            (0..<Self.tokenByteCount).map { _ in UInt8.random(in: .min ... .max) })
        let token = TokenRecord(
            text, name: parameters.name, scopes: Set(scopes),
            end: parameters.expireAt.map { LogTime($0) }, quotaByteCount: parameters.quota)
        try await driver.perform(.addToken(token))
        return Self.document(token, text: text)
    }

    /// An earlier program would stop at the command. It shows no headroom.
    private func checkVersions() async throws {
        let begin = ContinuousClock.now
        while true {
            let signs = liveness.lifeSigns
            let other = try await driver.read { state in
                state.members.first {
                    $0.status == .up && signs[$0.peer]?.headroomByteCount == nil
                }
            }
            guard let other else { return }
            // Who has just started has not seen the others yet.
            guard .now - begin < .seconds(5) else {
                throw Problem(
                    .conflict,
                    "peer \(other.peer) runs an earlier version without cluster-wide tokens; upgrade all peers first"
                )
            }
            try await Task.sleep(for: .milliseconds(200))
        }
    }

    private func removeToken(_ idOrName: String) async throws -> Response {
        let tokens = try await driver.read(.plain) { $0.allTokens }
        let token = try Self.token(idOrName, among: tokens)
        try await driver.perform(.removeToken(digest: token.digest))
        return Response(status: .noContent)
    }

    /// Finds a token by ID or, failing that, by a name that only one token has.
    private static func token(_ idOrName: String, among tokens: [TokenRecord]) throws -> TokenRecord
    {
        if let token = tokens.first(where: { $0.id == idOrName }) { return token }
        let named = tokens.filter { $0.name == idOrName }
        guard let token = named.first else {
            let shown = RequestTarget.mayBeSecret(idOrName) ? "given" : "'\(idOrName)'"
            throw Problem(
                .notFound,
                "no cluster-wide token has the ID or name \(shown); list tokens with "
                    + "ingest-cli tokens ls, or edit api.token-file to revoke a token in that file")
        }
        guard named.count == 1 else {
            let ids = named.map(\.id).joined(separator: ", ")
            throw Problem(
                .conflict, "\(named.count) tokens are named '\(idOrName)'; revoke one by ID: \(ids)"
            )
        }
        return token
    }

    private static func document(_ token: TokenRecord, text: String? = nil) -> TokenDocument {
        TokenDocument(
            id: token.id, name: token.name, scopes: token.scopes.map(\.rawValue).sorted(),
            expireAt: token.end.map { WallTime(milliseconds: $0.millisecondsSinceEpoch) },
            quotaBytes: token.quotaByteCount.map { UInt64($0) }, token: text)
    }
}
