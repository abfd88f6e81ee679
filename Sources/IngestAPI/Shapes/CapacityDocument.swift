import ShardPlanner

/// How much more content fits with one redundancy, and what it would survive.
package struct CapacityDocument: Equatable, Sendable, Codable {
    package struct Tier: Equatable, Sendable, Codable {
        /// In addition to that of the tiers before.
        package let bytes: Int
        package let toleratedFailures: ToleratedFailures

        private enum CodingKeys: String, CodingKey {
            case bytes
            case toleratedFailures = "tolerated_failures"
        }

        package init(bytes: Int, toleratedFailures: ToleratedFailures) {
            self.bytes = bytes
            self.toleratedFailures = toleratedFailures
        }
    }

    /// What limits the first tier, other than the bytes on the disks.
    package enum Limit: String, Sendable {
        case inodes
        /// That of the responding server, through which its uploads pass.
        case dataDirectory = "data_directory"
    }

    /// Raw bytes that move between disks. The tiers allow for those of drains and repair.
    package struct Moves: Equatable, Sendable, Codable {
        package var drainBytes = 0
        package var repairBytes = 0
        /// What a rebalance would move after those.
        package var rebalanceBytes = 0
        /// Present if the data of a drain does not fit on the other disks.
        package var drainStalls: Bool?
        /// Present if it fits only with less protection.
        package var drainWeakens: Bool?

        private enum CodingKeys: String, CodingKey {
            case drainBytes = "drain_bytes"
            case repairBytes = "repair_bytes"
            case rebalanceBytes = "rebalance_bytes"
            case drainStalls = "drain_stalls"
            case drainWeakens = "drain_weakens"
        }

        package init() {}
    }

    package let redundancy: RedundancyDocument
    /// The best protection comes first, even if nothing fits with it. Empty if too few disks are up.
    /// During an outage, the second can have the same protection: it fits only because of the outage.
    package let tiers: [Tier]
    /// The first tier in a sentence.
    package let message: String
    /// The servers, or else the disks, that end the first tier while others have space.
    package var limitedBy: [String] = []
    /// A `Limit` of those in `limitedBy`; absent for their space.
    package var limit: String?
    /// Absent if nothing would move, or if that was not estimated.
    package var moves: Moves?
    /// Present if the figures come from a state that may be outdated.
    package var lacksQuorum: Bool?
    /// The first tier after a rebalance, if that was estimated and is clearly larger.
    package var bytesAfterRebalance: Int?
    /// What the first tier would hold if all disks were empty.
    package var bytesIfEmpty = 0
    /// Present if `cluster.refuse-weaker-placement` excludes further tiers.
    package var refusedBytes: Int?
    /// Present if a server or disk is down, whose space the figures omit.
    package var omitsOfflineSpace: Bool?
    /// Present if new shards survive no zone, although they could at the cost of a server.
    package var zoneAlternative: ToleratedFailures?
    /// Present if the quota of a restricted token's owner ends the tiers.
    package var isLimitedByQuota: Bool?

    private enum CodingKeys: String, CodingKey {
        case redundancy, tiers, message, limit, moves
        case lacksQuorum = "lacks_quorum"
        case limitedBy = "limited_by"
        case bytesAfterRebalance = "bytes_after_rebalance"
        case bytesIfEmpty = "bytes_if_empty"
        case refusedBytes = "refused_bytes"
        case omitsOfflineSpace = "omits_offline_space"
        case zoneAlternative = "zone_alternative"
        case isLimitedByQuota = "limited_by_quota"
    }

    package init(redundancy: RedundancyDocument, tiers: [Tier]) {
        self.redundancy = redundancy
        self.tiers = tiers
        message = "With \(redundancy.phrase), \(Self.clause(for: tiers.first))."
    }

    /// What fits with the best protection.
    package var protectedBytes: Int { tiers.first?.bytes ?? 0 }

    package var totalBytes: Int { tiers.reduce(0) { $0 + $1.bytes } }

    /// Names the quota, or the servers or disks in `limitedBy`.
    package var limitMessage: String? {
        if isLimitedByQuota == true { return "Your quota limits this." }
        let names = limitedBy.isEmpty ? nil : Self.list(limitedBy)
        switch limit.flatMap(Limit.init) {
        case .dataDirectory:
            return "The data directory of \(names ?? "the server") is too full to receive uploads."
        case .inodes: return "The free inodes on \(names ?? "some disks") limit this."
        case nil: return names.map { "The space on \($0) limits this." }
        }
    }

    /// For content that would not get the best protection. It has only ASCII characters and no names.
    package func warning(forByteCount byteCount: Int) -> String? {
        guard tiers.count > 1, byteCount > protectedBytes else { return nil }
        var (last, total) = (tiers[0], 0)
        for tier in tiers where total < byteCount { (last, total) = (tier, total + tier.bytes) }
        guard last.toleratedFailures != tiers[0].toleratedFailures else { return nil }
        let part = protectedBytes > 0 ? "only \(ByteCountText.text(protectedBytes))" : "none"
        return "\(part) of these \(ByteCountText.text(byteCount)) can survive "
            + "\(tiers[0].toleratedFailures.phrase), for lack of space; the version may survive "
            + "\(last.toleratedFailures.phrase(insteadOf: tiers[0].toleratedFailures)); see ingest-cli capacity"
    }

    /// `one`, `one and two`, or `one, two, three and 5 more`.
    package static func list(_ names: [String]) -> String {
        var shown = names.count > 4 ? names.prefix(3) + ["\(names.count - 3) more"] : names
        guard let last = shown.popLast() else { return "" }
        return shown.isEmpty ? last : shown.joined(separator: ", ") + " and " + last
    }

    private static func clause(for tier: Tier?) -> String {
        guard let tier else {
            return "nothing fits, because too few servers or disks are available"
        }
        let survived = tier.toleratedFailures
        guard tier.bytes > 0 else {
            let survivesAny = survived.hosts > 0 || survived.disks ?? 0 > 0
            return "nothing more fits" + (survivesAny ? " and survives \(survived.phrase)" : "")
        }
        return "\(ByteCountText.text(tier.bytes)) more fit and survive \(survived.phrase)"
    }
}

extension ToleratedFailures {
    /// Names what is lost, as in `2 disks, but no server`.
    package func phrase(insteadOf best: ToleratedFailures) -> String {
        guard hosts > 0 || disks ?? 0 > 0 else { return phrase }
        if hosts == 0, best.hosts > 0 { return phrase + ", but no server" }
        return zones == 0 && best.zones > 0 ? phrase + ", but no zone" : phrase
    }
}
