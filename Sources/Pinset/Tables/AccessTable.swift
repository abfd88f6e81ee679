import Multiformats

/// The cluster-wide tokens and the owners. A token's `owner` is always the one that lists it.
struct AccessTable: Sendable {
    struct Owners: Sendable {
        fileprivate(set) var records: [String: OwnerRecord] = [:]
        fileprivate(set) var byName: [String: String] = [:]
        fileprivate(set) var byToken: [String: String] = [:]
    }

    fileprivate var tokens: [String: TokenRecord] = [:]
    fileprivate var owners = Owners()
    fileprivate var changedTokens: [[UInt8]] = []
    private var changedOwners: Set<String> = []

    mutating func save(_ token: TokenRecord) {
        var saved = token
        saved.owner = owners.byToken[token.id] ?? token.id
        tokens[token.id] = saved
        changedTokens.append(token.digest)
    }

    mutating func delete(_ token: TokenRecord) {
        tokens[token.id] = nil
        changedTokens.append(token.digest)
    }

    /// Owners are never renamed or deleted. A token that leaves one must be added to another.
    mutating func save(_ owner: OwnerRecord) {
        owners.records[owner.id] = owner
        if !owner.name.isEmpty { owners.byName[owner.name] = owner.id }
        for token in owner.tokens {
            owners.byToken[token] = owner.id
            // It is not part of the token's row.
            tokens[token]?.owner = owner.id
        }
        changedOwners.insert(owner.id)
    }

    // MARK: Rows

    func visitTokens(_ rows: RowVisitor) {
        rows.visit(tokens.values.map(\.digest), changed: changedTokens, \.self) {
            token(digest: $0)?.rowValue
        }
    }

    func visitOwners(_ rows: RowVisitor) {
        rows.visit(Array(owners.records.keys), changed: changedOwners, RowKey.text) {
            owners.records[$0]?.wire
        }
    }

    mutating func forgetChanges() {
        changedTokens = []
        changedOwners = []
    }

    mutating func restoreToken(key: [UInt8], _ value: CBOR) throws(WireError) {
        let token = try TokenRecord(digest: try TokenRecord.checked(digest: key), rowValue: value)
        guard tokens[token.id] == nil else { throw .badValue(what: "token row: two with one ID") }
        save(token)
    }

    fileprivate func token(digest: [UInt8]) -> TokenRecord? {
        tokens[TokenRecord.id(ofDigest: digest)].flatMap { $0.digest == digest ? $0 : nil }
    }
}

extension PinsetState {
    /// By their IDs.
    var tokens: [String: TokenRecord] { accessTable.tokens }
    var owners: AccessTable.Owners { accessTable.owners }
    /// The digests of the tokens whose rows are not saved yet, in the order of their changes.
    var changedTokens: [[UInt8]] { accessTable.changedTokens }

    package func token(digest: [UInt8]) -> TokenRecord? { accessTable.token(digest: digest) }
}
