import Multiformats

/// The holder of datasets, pins, open uploads and a quota. It outlives its tokens (RFC 0024).
///
/// A token that has no name and was never rotated has no record: its ID is its owner's.
package struct OwnerRecord: Equatable, Sendable {
    /// Usually the ID of its first token.
    package var id: String
    /// Unique unless it is empty.
    package var name: String
    /// The IDs of its present and past tokens, ascending.
    package var tokens: [String]
    /// Set by cluster-wide tokens; `nil` for no limit.
    package var quotaByteCount: Int?
    /// The last command that set the quota, from cluster version 5 on.
    package var quotaPosition: LogIndex?
    /// A recovery has kept the quota but not all tokens, so the next token replaces a lost one.
    var hasLostTokens = false
}

extension PinsetState {
    package func ownerName(_ id: String?) -> String? {
        id.flatMap { owner($0) }.flatMap { $0.name.isEmpty ? nil : $0.name }
    }

    package func owner(_ id: String) -> OwnerRecord? { owners.records[id] }

    package func owner(named name: String) -> OwnerRecord? {
        owners.byName[name].flatMap { owner($0) }
    }

    /// By name, then by ID.
    package var allOwners: [OwnerRecord] {
        owners.records.values.sorted { ($0.name, $0.id) < ($1.name, $1.id) }
    }

    /// The owner ID of a cluster-wide token, or of one from a token file.
    package func ownerID(ofToken id: String) -> String { owners.byToken[id] ?? id }

    /// The ID that an owner has now, given one that was recorded before tokens were joined.
    package func currentOwner(_ id: String) -> String {
        owners.records[id] == nil ? ownerID(ofToken: id) : id
    }

    /// The owner that a user means by an owner ID, a token ID, a name or `noOwner`.
    package func ownerIDs(matching text: String) -> Set<String> {
        let isID = text == Self.noOwner || tokens[text] != nil || owners.byToken[text] != nil
        return [(isID ? nil : owners.byName[text]) ?? currentOwner(text)]
    }

    /// The limit that cluster-wide tokens have set for an owner.
    package func quota(ofOwner id: String) -> Int? {
        if let owner = owner(id) { return owner.quotaByteCount }
        return tokens[id]?.quotaByteCount
    }

    /// Gives a new token the owner of its name, whose quota stays unless the token sets or removes
    /// it. Before cluster version 10, it also ended if all of the owner's tokens had.
    mutating func assignOwner(of token: TokenRecord) {
        guard !token.name.isEmpty else { return }
        var record = owner(named: token.name) ?? newOwner(named: token.name, token: token.id)
        let isInUse =
            record.hasLostTokens
            || record.tokens.contains { tokens[$0]?.isValid(at: logTime) == true }
        let removesQuota = removesQuotasExplicitly ? token.removesQuota : !isInUse
        if token.quotaByteCount != nil || removesQuota && record.quotaByteCount != nil {
            record.quotaByteCount = token.quotaByteCount
            if rules.recordsChangePositions { record.quotaPosition = appliedIndex }
        }
        record.hasLostTokens = false
        add(token: token.id, to: record)
    }

    mutating func rotateToken(
        _ id: String, successor given: TokenRecord, until end: LogTime
    ) throws(Refusal) {
        guard var old = tokens[id], old.removedAt == nil else {
            throw .catalog(.unknownToken(String(id.unicodeScalars.prefix(64))))
        }
        var successor = given
        successor.name = old.name
        successor.quotaByteCount = quota(ofOwner: old.owner)
        let record =
            owner(old.owner)
            ?? OwnerRecord(id: id, name: "", tokens: [id], quotaByteCount: old.quotaByteCount)
        _ = try addToken(successor)
        add(token: successor.id, to: record)
        old.end = min(old.end ?? end, end)
        accessTable.save(old)
    }

    mutating func registerOwner(named name: String, token: String) throws(Refusal) {
        guard !name.isEmpty else { throw .catalog(.needsName) }
        for (field, text) in [("owner name", name), ("token ID", token)]
        where text.utf8.count > Self.tokenNameByteLimit {
            throw .catalog(
                .tooLong(field: field, byteCount: text.utf8.count, limit: Self.tokenNameByteLimit))
        }
        let record = owner(named: name) ?? newOwner(named: name, token: token)
        guard owners.byToken[token] != record.id else { return }
        if let id = owners.byToken[token], var previous = owner(id) {
            // What the token stored for its previous owner stays with that owner.
            previous.tokens.removeAll { $0 == token }
            accessTable.save(previous)
        } else if record.id != token {
            transferEverything(of: token, to: record.id)
        }
        add(token: token, to: record)
        // Root records name their owners.
        for key in catalog.liveByOwner[record.id] ?? SortedSet() {
            catalog.noteChange(of: key.id)
            if let root = claim(key.id).flatMap({ roots[$0.root] }) { effects.changes.add(root) }
        }
    }

    mutating func add(token: String, to owner: OwnerRecord) {
        var record = owner
        record.tokens = Set(record.tokens + [token]).sorted()
        accessTable.save(record)
    }

    /// Gives open uploads to the owner that their token has joined.
    mutating func transferUploads(of old: String, to new: String) {
        for upload in clientUploads(where: { $0.owner == old }) {
            uploadTable.update(upload.id) { $0.options.owner = new }
        }
    }

    private func newOwner(named name: String, token: String) -> OwnerRecord {
        var id = token
        while owners.records[id] != nil {
            id = TokenRecord.id(ofDigest: TokenRecord.digest(of: id + name))
        }
        return OwnerRecord(id: id, name: name, tokens: [])
    }

    /// Version numbers are permanent, so histories cannot be merged. Of two datasets with one name,
    /// the one with the newer version keeps it, and the other gets its owner's ID as a suffix.
    private mutating func transferEverything(of old: String, to new: String) {
        for moved in datasets(ofOwner: old, limit: .max) {
            var name = moved.name
            if let other = dataset(named: name, owner: new) {
                let ranks = [moved, other].map { allVersions(of: $0.id).map(\.rank).max() ?? 0 }
                if ranks[0] > ranks[1] {
                    relabel(other, name: freeName(after: name, suffix: new, new, old), owner: new)
                } else {
                    name = freeName(after: name, suffix: old, new, old)
                }
            }
            relabel(moved, name: name, owner: new)
        }
        let pins = claims(ofOwner: old, limit: .max) + removedClaims.filter { $0.owner == old }
        for var claim in pins {
            claim.options.owner = new
            catalog.save(claim)
        }
        settle(pins)
        transferUploads(of: old, to: new)
    }

    /// A name that is unused. Before cluster version 9, only the given owners count.
    private func freeName(after name: String, suffix: String, _ owners: String...) -> String {
        var (stem, attempt) = (name.unicodeScalars, 0)
        while String(stem).utf8.count > Self.tokenNameByteLimit - 32 { stem.removeLast() }
        while true {
            let candidate =
                "\(String(stem)).\(suffix.prefix(8))" + (attempt > 0 ? ".\(attempt)" : "")
            let isFree =
                rules.renamesUniquelyAcrossOwners
                ? datasets(named: candidate).isEmpty
                : owners.allSatisfy { dataset(named: candidate, owner: $0) == nil }
            if isFree { return candidate }
            attempt += 1
        }
    }
}
