import Foundation
import IngestAPI
import PeerRuntime
import Pinset
import UploadService

/// Who may do what: by the tokens of this peer's file, and by those of the cluster.
struct AccessControl: Sendable {
    let file: FileTokens
    let driver: any ReplicatedState
    let requests = TokenRequests()
    private let search = TokenSearch()

    init(file: FileTokens, driver: any ReplicatedState) {
        self.file = file
        self.driver = driver
    }

    /// - Parameter authorization: The request's field: `Bearer TOKEN`, or `Basic` with the token as its password,
    ///   as clients of ipfs-cluster send it.
    /// - Throws: A `Problem` unless the token is good for one of `scopes`.
    func check(
        _ authorization: String?, for scopes: Set<AccessScope>
    ) async throws -> TokenRecord {
        guard let authorization, !authorization.isEmpty else {
            throw Problem(.unauthorized, "a token is required; send Authorization: Bearer TOKEN")
        }
        // Digests are compared, so that the time tells nothing of a token.
        let digest = TokenRecord.digest(of: Self.token(in: authorization))
        var found = try await find(digest)
        if found == nil {
            // It may have been made a moment ago, through another peer.
            await search.catchUp(driver)
            found = try await driver.read { $0.token(digest: digest) }
        }
        guard let found, found.removedAt == nil else {
            throw Problem(.unauthorized, "unknown or revoked token")
        }
        if let end = found.end, end <= .wallClock() {
            let time = WallTime(milliseconds: end.millisecondsSinceEpoch)
            throw Problem(.unauthorized, "token expired at \(time); request a new one")
        }
        guard found.scopes.contains(.admin) || !found.scopes.isDisjoint(with: scopes) else {
            func names(_ scopes: Set<AccessScope>) -> String {
                scopes.map(\.rawValue).sorted().joined(separator: " or ")
            }
            throw Problem(
                .forbidden,
                "the token has scope \(names(found.scopes)), but this request requires \(names(scopes.union([.admin])))"
            )
        }
        return found
    }

    func closeConnectionsOfRevokedTokens() async throws {
        for digest in requests.digests {
            if let token = try await find(digest), token.removedAt == nil { continue }
            requests.closeConnections(of: digest)
        }
    }

    private func find(_ digest: [UInt8]) async throws -> TokenRecord? {
        if let token = file.token(digest: digest) { return token }
        return try await driver.read { $0.token(digest: digest) }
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
