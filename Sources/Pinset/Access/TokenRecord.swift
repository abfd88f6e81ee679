import Multiformats

/// What a token may be good for.
package enum AccessScope: String, CaseIterable, Sendable {
    case read, ingest, metrics
    /// Pruning, removing and untagging the owner's datasets, and setting their retention.
    case manage
    /// Making the peers fetch data from the token's `sources`.
    case `import`
    /// Everything.
    case admin
}

/// A token that requests come with, and what they may do with it. Only its digest is kept.
package struct TokenRecord: Equatable, Sendable {
    /// SHA-256 of its text.
    package var digest: [UInt8]
    /// For people.
    package var name: String
    /// Tells the tokens of one owner apart, also in the audit trail. Needs cluster version 4.
    package var label = ""
    package var scopes: Set<AccessScope>
    package var end: LogTime?
    /// When it was taken back.
    package internal(set) var removedAt: LogTime?
    /// Bytes of what may be stored with it; `nil` for no limit.
    package var quotaByteCount: Int?
    /// Adding it removes its owner's quota. Needs cluster version 10.
    package var removesQuota = false
    /// The names of the datasets to which its scopes apply. Without any pattern here or in
    /// `readDatasets`, they apply to all.
    package var datasets: [NamePattern] = []
    /// The names of further datasets, which it can only read. Needs cluster version 9.
    package var readDatasets: [NamePattern] = []
    /// The URL prefixes that it may import from. An admin needs none. Needs cluster version 4.
    package var sources: [String] = []
    /// The ID of the owner of what the token creates. Derived from the owners, not saved.
    package var owner: String

    /// - Parameter text: The token itself.
    package init(
        _ text: String, name: String = "", scopes: Set<AccessScope>, end: LogTime? = nil,
        quotaByteCount: Int? = nil
    ) {
        digest = Self.digest(of: text)
        owner = Self.id(ofDigest: digest)
        self.name = name
        self.scopes = scopes
        self.end = end
        self.quotaByteCount = quotaByteCount
    }

    init(
        digest: [UInt8], name: String, scopes: Set<AccessScope>, end: LogTime?,
        removedAt: LogTime?, quotaByteCount: Int?
    ) {
        self.removedAt = removedAt
        self.digest = digest
        owner = Self.id(ofDigest: digest)
        self.name = name
        self.scopes = scopes
        self.end = end
        self.quotaByteCount = quotaByteCount
    }

    package static func digest(of text: String) -> [UInt8] {
        do {
            return try Array(text.utf8).withUnsafeBytes { try BlockHasher(.sha2_256).digest($0) }
        } catch {
            preconditionFailure("sha2-256 is always there: \(error)")
        }
    }

    /// Tells tokens apart without giving them away: 8 hexadecimal digits.
    package var id: String { Self.id(ofDigest: digest) }

    fileprivate func checkRestriction() throws(Refusal) {
        if isRestricted, isAdmin { throw .catalog(.restrictedAdmin) }
        let byteCount = patterns.reduce(0) { $0 + $1.text.utf8.count + 1 }
        guard byteCount <= NamePattern.byteLimit else {
            throw .catalog(
                .tooLong(
                    field: "list of dataset patterns", byteCount: byteCount,
                    limit: NamePattern.byteLimit))
        }
    }

    static func id(ofDigest digest: [UInt8]) -> String { Hexadecimal.text(digest.prefix(4)) }
}

/// Tokens that are good on all peers.
extension PinsetState {
    static let tokenLimit = 1000
    static let tokenNameByteLimit = 255

    mutating func addToken(_ token: TokenRecord) throws(Refusal) -> Outcome {
        guard token.name.utf8.count <= Self.tokenNameByteLimit, !token.scopes.isEmpty else {
            throw .badArgument(
                "a token has a scope, and a name of at most \(Self.tokenNameByteLimit) bytes")
        }
        guard token.label.utf8.count <= Self.tokenNameByteLimit else {
            throw .catalog(
                .tooLong(
                    field: "label", byteCount: token.label.utf8.count,
                    limit: Self.tokenNameByteLimit))
        }
        try token.checkRestriction()
        guard tokens[token.id] == nil, owners.byToken[token.id] == nil else {
            throw .badArgument("there is a token \(token.id) already; make another one")
        }
        if tokens.count >= Self.tokenLimit {
            guard let former = firstEndedToken else {
                throw .badArgument(
                    "there are \(tokens.count) tokens, and no more fit; take some back")
            }
            accessTable.delete(former)
        }
        // The new token must not count among the owner's valid ones yet.
        if rules.hasClaims { assignOwner(of: token) }
        accessTable.save(token)
        return .done
    }

    /// Ended ones stay as long as there is room: uploads that came with them go on within their quotas.
    private var firstEndedToken: TokenRecord? {
        tokens.values.compactMap { token in
            [token.end, token.removedAt].compactMap(\.self).min().map { (end: $0, token: token) }
        }
        .filter { $0.end <= logTime }.min { ($0.end, $0.token.id) < ($1.end, $1.token.id) }?.token
    }

    mutating func removeToken(digest: [UInt8]) throws(Refusal) -> Outcome {
        guard var token = token(digest: digest), token.removedAt == nil else {
            throw .badArgument("there is no such token")
        }
        token.removedAt = logTime
        accessTable.save(token)
        return .done
    }

    /// Those that were not taken back, by their names.
    package var allTokens: [TokenRecord] {
        tokens.values.filter { $0.removedAt == nil }.sorted { ($0.name, $0.id) < ($1.name, $1.id) }
    }

    package func token(id: String) -> TokenRecord? { tokens[id] }
}
