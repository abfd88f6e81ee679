import ClusterCore
import Foundation
import HTTPTypes
import IngestAPI
import PeerRuntime
import Pinset
import UploadService

/// Who may do what: by the tokens of this peer's file, and by those of the cluster.
struct AccessControl: Sendable {
    let owners: Owners
    let driver: any ReplicatedState
    let registration: OwnerRegistration
    let requests = TokenRequests()
    private let search = TokenSearch()

    init(owners: Owners, driver: any ReplicatedState) {
        self.owners = owners
        self.driver = driver
        registration = OwnerRegistration(driver: driver)
    }

    /// - Parameter authorization: The request's field: `Bearer TOKEN`, or `Basic` with the token as its password,
    ///   as clients of ipfs-cluster send it.
    /// - Returns: The token, with its owner's ID and quota.
    /// - Throws: A `Problem` unless the token may call the route.
    func check(
        _ authorization: String?, for route: Route, whenValid: (TokenRecord) -> Void = { _ in }
    ) async throws -> TokenRecord {
        guard let authorization, !authorization.isEmpty else {
            throw Problem(.unauthorized, "a token is required; send Authorization: Bearer TOKEN")
        }
        // Digests are compared, so that the time tells nothing of a token.
        return try await check(
            digest: TokenRecord.digest(of: Self.token(in: authorization)), for: route,
            whenValid: whenValid)
    }

    /// The same for a client that has proved to have the token with this digest.
    func check(digest: [UInt8], for route: Route, whenValid: (TokenRecord) -> Void = { _ in })
        async throws -> TokenRecord
    {
        var isOwnerSettled = true
        if let listed = owners.fileTokens.first(where: { $0.digest == digest }) {
            isOwnerSettled = try await registration.register(listed)
        }
        let token = try await validToken(digest)
        whenValid(token)
        try Self.checkScopes(of: token, against: route.scopes)
        try await checkRestriction(of: token, on: route)
        guard isOwnerSettled || !route.mayWrite else {
            throw Problem(
                .unavailable,
                "the token's owner cannot be registered because the cluster log is unreachable; "
                    + "retry, or use another server", retryAfterSeconds: 5)
        }
        return token
    }

    /// The digest of the token with this ID, which may have expired or been revoked.
    func digest(ofToken id: String) async throws -> [UInt8]? {
        if let listed = owners.fileTokens.first(where: { $0.id == id }) { return listed.digest }
        if let known = try await driver.read(.committed, { $0.token(id: id) }) {
            return known.digest
        }
        await search.catchUp(driver)
        return try await driver.read { $0.token(id: id)?.digest }
    }

    func closeConnectionsOfRevokedTokens() async throws {
        for digest in requests.digests {
            if let token = try await owners.token(digest: digest), token.removedAt == nil {
                continue
            }
            requests.closeConnections(of: digest)
        }
    }

    private func validToken(_ digest: [UInt8]) async throws -> TokenRecord {
        var found = try await owners.token(digest: digest)
        if found == nil {
            // It may have been made a moment ago, through another peer.
            await search.catchUp(driver)
            found = try await owners.token(digest: digest)
        }
        guard let found, found.removedAt == nil else {
            throw Problem(.unauthorized, "unknown or revoked token")
        }
        if let end = found.end, end <= .wallClock() {
            let time = WallTime(milliseconds: end.millisecondsSinceEpoch)
            throw Problem(.unauthorized, "token expired at \(time); request a new one")
        }
        return found
    }

    private static func checkScopes(of token: TokenRecord, against scopes: Set<AccessScope>) throws
    {
        guard !token.scopes.isEmpty else {
            throw Problem(
                .forbidden,
                "the token grants nothing, because its line in the daemon's api.token-file has no "
                    + "scopes and the file has other tokens; add scopes such as read,ingest or admin"
            )
        }
        guard token.isAdmin || !token.scopes.isDisjoint(with: scopes) else {
            func names(_ scopes: Set<AccessScope>, _ word: String) -> String {
                scopes.map(\.rawValue).sorted().joined(separator: " \(word) ")
            }
            throw Problem(
                .forbidden,
                "the token has scope \(names(token.scopes, "and")), but this request requires \(names(scopes.union([.admin]), "or"))"
            )
        }
    }

    private static func token(in authorization: String) -> String {
        let words = authorization.split(separator: " ", maxSplits: 1).map(String.init)
        guard words.count == 2 else { return "" }
        switch words[0].lowercased() {
        case "bearer": return words[1]
        case "basic":
            let pair = Data(base64Encoded: words[1]).map { String(decoding: $0, as: UTF8.self) }
            return pair?.split(separator: ":", maxSplits: 1).last.map(String.init) ?? ""
        default: return ""
        }
    }
}

extension Route {
    /// Kubo's read commands and plans use POST, but are open to the read scope.
    fileprivate var mayWrite: Bool {
        ![.get, .head, .options].contains(method) && !scopes.contains(.read)
    }
}

/// Lets requests with tokens that are not known wait together until this peer has caught up with the others. Anybody
/// can send such, so it asks them once a second at most.
private actor TokenSearch {
    private var last: (began: ContinuousClock.Instant, task: Task<Void, Never>)?

    func catchUp(_ driver: any ReplicatedState) async {
        if let last, .now - last.began < .seconds(1) { return await last.task.value }
        let task = Task { _ = await driver.catchUp(within: .seconds(2)) }
        last = (.now, task)
        await task.value
    }
}
