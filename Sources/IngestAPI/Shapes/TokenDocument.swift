/// A token that is good on all peers, as `GET /tokens` lists it.
package struct TokenDocument: Equatable, Sendable, Codable {
    /// Tells tokens apart: 8 hexadecimal digits.
    package var id: String
    package var name: String
    /// Tells the tokens of one owner apart; nil if it has none.
    package var label: String?
    package var scopes: [String]
    /// Nil for never.
    package var expireAt: WallTime?
    /// The owner's quota; nil for no limit.
    package var quotaBytes: UInt64?
    /// What counts against that quota; nil without one.
    package var quotaUsedBytes: UInt64?
    /// See `UsageDocument`. Releases up to 0.4.0 omit both.
    package var usedBytes: UInt64?
    package var removedBytes: UInt64?
    /// The owner's ID. Releases up to 0.2.0 omit it.
    package var owner: String?
    /// The patterns of the dataset names that the token is restricted to; nil for no restriction,
    /// and empty if it has only `readDatasets`.
    package var datasets: [String]?
    /// The patterns of further dataset names, which the token can only read.
    package var readDatasets: [String]?
    /// The URL prefixes that the token may import from.
    package var sources: [String]?
    /// The token itself, in the answer of `POST /tokens` alone: nobody can tell it again.
    package var token: String?

    private enum CodingKeys: String, CodingKey {
        case id, name, label, scopes, token, owner, datasets, sources
        case readDatasets = "read_datasets"
        case expireAt = "expire_at"
        case quotaBytes = "quota_bytes"
        case quotaUsedBytes = "quota_used_bytes"
        case usedBytes = "used_bytes"
        case removedBytes = "removed_bytes"
    }

    package init(
        id: String, name: String, scopes: [String], expireAt: WallTime? = nil,
        quotaBytes: UInt64? = nil, token: String? = nil
    ) {
        self.id = id
        self.name = name
        self.scopes = scopes
        self.expireAt = expireAt
        self.quotaBytes = quotaBytes
        self.token = token
    }
}
