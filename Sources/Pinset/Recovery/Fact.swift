import Multiformats

/// A small statement about the cluster that is kept on every disk, besides the root records
/// (RFC 0034). Of two facts with the same kind and key, the one with the higher sequence holds.
package struct Fact: Equatable, Sendable {
    /// The raw values are stored.
    package enum Kind: String, CaseIterable, Sendable {
        /// Key: the ID of a claim or a dataset. See `CatalogFact`.
        case catalog
        /// See `TokenEnd`.
        case token
        /// Key: 0. See `ClusterFact`.
        case cluster
        /// Key: the log index of the entries.
        case audit
        /// Key: 0. The time that a peer trusts.
        case clock
        /// Key: 0. The settings of the server that has the disk. See `ServerSettings`.
        case settings
        /// The last fact of an epoch about a dataset, a deletion or the cluster, once a later epoch has one too.
        /// The recovery in between may not have seen it. It stays in the page of its successor.
        case formerDataset, formerCluster
    }

    /// The facts that share a file.
    package struct Page: Hashable, Sendable {
        package let kind: Kind
        package let number: UInt64

        package init(_ kind: Kind, number: UInt64) { (self.kind, self.number) = (kind, number) }

        package init(_ kind: Kind, containing key: UInt64) {
            switch kind {
            case .catalog: self.init(kind, number: key >> 9)
            case .audit: self.init(kind, number: key >> 12)
            case .token, .cluster, .clock, .settings, .formerDataset, .formerCluster:
                self.init(kind, number: 0)
            }
        }
    }

    package let kind: Kind
    package let key: UInt64
    /// A position in the log at which the fact was true.
    package let sequence: LogIndex
    /// An empty value is the default, and is stored only to override another.
    package let value: [UInt8]

    package init(_ kind: Kind, key: UInt64, sequence: LogIndex, value: [UInt8]) {
        self.kind = kind
        self.key = key
        self.sequence = sequence
        self.value = value
    }

    package var page: Page { Page(kind, containing: key) }

    /// The ID that a fact about the catalog describes, even if it is a former one.
    package var catalogID: Int? {
        switch kind {
        case .catalog: Int(clamping: key)
        case .formerDataset: Int(clamping: key ^ UInt64(sequence.epoch).byteSwapped)
        default: nil
        }
    }

    /// Whether it describes a dataset or the cluster, and can therefore return to an earlier value.
    /// The facts about claims and deletions have at most one byte.
    fileprivate var isDescription: Bool { kind == .cluster || kind == .catalog && value.count > 1 }

    /// What remains of this fact when one from a later epoch holds.
    fileprivate var former: Fact? {
        guard kind == .cluster || kind == .catalog && !value.isEmpty else { return nil }
        return Fact(
            kind == .cluster ? .formerCluster : .formerDataset,
            key: key ^ UInt64(sequence.epoch).byteSwapped, sequence: sequence, value: value)
    }

    package static func encoded(_ facts: some Sequence<Fact>) -> [UInt8] {
        Array(facts).wire.encoded
    }

    package static func list(decoding bytes: [UInt8]) throws(WireError) -> [Fact] {
        try [Fact](wire: Wire.decode(bytes))
    }
}

extension Fact: WireValue {
    var wire: CBOR { .array([kind.rawValue.wire, .unsigned(key), sequence.wire, .bytes(value)]) }

    init(wire: CBOR) throws(WireError) {
        guard let items = wire.arrayValue, items.count == 4,
            let kind = Kind(rawValue: try String(wire: items[0])), let key = items[1].unsignedValue,
            let value = items[3].bytesValue
        else { throw .badValue(what: "fact") }
        self.init(kind, key: key, sequence: try LogIndex(wire: items[2]), value: value)
    }
}

/// The facts that hold, among those of any number of disks.
package struct FactTable: Sendable {
    private var facts: [Fact.Kind: [UInt64: Fact]] = [:]

    package init(_ facts: [Fact] = []) { merge(facts) }

    package var isEmpty: Bool { facts.isEmpty }

    /// By key.
    package func all(_ kind: Fact.Kind) -> [Fact] {
        (facts[kind] ?? [:]).values.sorted { $0.key < $1.key }
    }

    package var all: [Fact] { Fact.Kind.allCases.flatMap(all) }

    package subscript(kind: Fact.Kind, key: UInt64) -> Fact? { facts[kind]?[key] }

    package mutating func merge(_ others: [Fact]) {
        for fact in others {
            let known = self[fact.kind, fact.key]
            if known.map({ $0.sequence < fact.sequence }) ?? true {
                facts[fact.kind, default: [:]][fact.key] = fact
            }
            guard let known, known.sequence.epoch != fact.sequence.epoch,
                let former = (known.sequence < fact.sequence ? known : fact).former
            else { continue }
            merge([former])
        }
    }

    /// Merges only the facts that say something new.
    ///
    /// - Parameter isAfterGap: The table may have missed a change and its reversal. An unchanged
    ///   description then takes the new sequence, to outrank a disk that has only the change.
    /// - Returns: Whether there was one.
    package mutating func update(with others: [Fact], isAfterGap: Bool) -> Bool {
        let news = others.filter { fact in
            guard let known = self[fact.kind, fact.key] else { return !fact.value.isEmpty }
            return known.sequence < fact.sequence
                && (known.value != fact.value || isAfterGap && fact.isDescription)
        }
        merge(news)
        return !news.isEmpty
    }
}
