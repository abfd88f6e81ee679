import ClusterCore
import Hummingbird
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import UploadService

/// Tokens that are good on all peers.
struct TokenRoutes: Sendable {
    private static let tokenByteCount = 24

    let driver: any ReplicatedState
    let versions: VersionGate
    let revoked: RevokedTokens
    let facts: FactRecorder
    let isAuthenticationEnabled: Bool

    var routes: [Route] {
        [
            Route(.get, "/tokens", scopes: [.admin]) { _ in try .lines(await tokens()) },
            Route(.post, "/tokens", scopes: [.admin]) { try .json(await addToken($0.query())) },
            Route(.delete, "/tokens/{id}", scopes: [.admin]) { try await removeTokens($0) },
            Route(.post, "/tokens/{id}/rotate", scopes: [.admin], freshness: .current) {
                try .json(await rotateToken($0.argument, $0.query()))
            },
        ]
    }

    private func tokens() async throws -> [TokenDocument] {
        try await driver.read { state in state.allTokens.map { Self.document($0, in: state) } }
    }

    /// Makes a token. It is told once and kept nowhere.
    private func addToken(_ query: [QueryItem]) async throws -> TokenDocument {
        let parameters = try TokenParameters(parsing: query, now: .now)
        try checkAuthentication()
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
        if parameters.removesQuota {
            try await versions.require(version: 10, for: "removing a quota")
        }
        // Before cluster version 10, the state can take a token without a quota for its removal.
        let keptQuota = try await driver.read {
            $0.removesQuotasExplicitly ? nil : $0.owner(named: parameters.name)?.quotaByteCount
        }
        let secret = Self.makeSecret()
        var token = TokenRecord(
            secret, name: parameters.name, scopes: Set(scopes),
            end: parameters.expireAt.map { LogTime($0) },
            quotaByteCount: parameters.quota ?? keptQuota)
        token.removesQuota = parameters.removesQuota
        token.label = parameters.label
        token.datasets = parameters.datasets.map(NamePattern.init)
        token.readDatasets = parameters.readDatasets.map(NamePattern.init)
        token.sources = parameters.sources
        try await driver.perform(.addToken(token))
        // The token may have changed its owner's quota.
        await facts.record()
        return try await document(ofNew: token, secret: secret)
    }

    /// Unless the request specifies an expiry, the successor expires when the token would have.
    private func rotateToken(_ idOrName: String, _ query: [QueryItem]) async throws -> TokenDocument
    {
        let parameters = try RotationParameters(parsing: query, now: .now)
        try checkAuthentication()
        let old = try await select(idOrName).current()
        let overlapEnd = LogTime(parameters.overlapEnd)
        let end = parameters.expireAt.map { LogTime($0) } ?? old.end
        guard end.map({ $0 > overlapEnd }) ?? true else {
            throw Problem(
                .badParameter,
                "the successor of token \(old.id) would expire before the overlap ends; specify a "
                    + "longer lifetime with expire-in, or a shorter overlap")
        }
        let secret = Self.makeSecret()
        var successor = TokenRecord(secret, name: old.name, scopes: old.scopes, end: end)
        successor.datasets = old.datasets
        successor.readDatasets = old.readDatasets
        successor.label = old.label
        successor.sources = old.sources
        try await driver.perform(
            .catalog(.rotateToken(id: old.id, successor: successor, until: overlapEnd)))
        try await revoked.record()
        return try await document(ofNew: successor, secret: secret)
    }

    private func checkAuthentication() throws {
        guard isAuthenticationEnabled else {
            throw Problem(
                .conflict,
                "authentication is disabled; save the output of `ingestd secret` in a file, set "
                    + "api.token-file to it, and restart the daemon. That secret is the admin token"
            )
        }
    }

    private func removeTokens(_ call: APICall) async throws -> Response {
        let selection = try await select(call.argument)
        try RemovalReach(of: call).check(selection.valid(at: .wallClock()), named: call.argument)
        for token in selection.tokens {
            try await driver.perform(.removeToken(digest: token.digest))
        }
        try await revoked.record()
        return Response(status: .noContent)
    }

    private func select(_ idOrName: String) async throws -> TokenSelection {
        try TokenSelection(idOrName, among: await driver.read { $0.allTokens })
    }

    private static func makeSecret() -> String {
        Hexadecimal.text((0..<tokenByteCount).map { _ in UInt8.random(in: .min ... .max) })
    }

    /// The state has assigned the owner.
    private func document(ofNew token: TokenRecord, secret: String) async throws -> TokenDocument {
        var document = try await driver.read { Self.document(token, in: $0) }
        document.token = secret
        return document
    }

    private static func document(_ token: TokenRecord, in state: PinsetState) -> TokenDocument {
        let owner = state.ownerID(ofToken: token.id)
        var document = TokenDocument(
            id: token.id, name: token.name, scopes: token.scopes.map(\.rawValue).sorted(),
            expireAt: token.end.map { WallTime(milliseconds: $0.millisecondsSinceEpoch) },
            quotaBytes: state.quota(ofOwner: owner).map { UInt64($0) })
        document.owner = owner
        document.usedBytes = UInt64(clamping: state.charge(ofOwner: owner).byteCount)
        document.removedBytes = UInt64(clamping: state.removedCharge(ofOwner: owner).byteCount)
        if document.quotaBytes != nil { document.quotaUsedBytes = document.usedBytes }
        if !token.label.isEmpty { document.label = token.label }
        if token.isRestricted { document.datasets = token.datasets.map(\.text) }
        if !token.readDatasets.isEmpty { document.readDatasets = token.readDatasets.map(\.text) }
        if !token.sources.isEmpty { document.sources = token.sources }
        return document
    }
}
