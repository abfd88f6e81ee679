import Multiformats

/// What a request says about the pin it makes: ipfs-cluster's pin options as query parameters.
package struct PinParameters: Equatable, Sendable {
    /// The Pinning Service API's limit on a name, in Unicode code points.
    package static let maximumNameLength = 255
    package static let maximumNameByteCount = 4 * maximumNameLength
    /// Bytes of all metadata keys and values together; a pin lives in replicated state.
    package static let maximumMetadataByteCount = 16 << 10
    package static let maximumUserAllocationCount = 1024
    package static let maximumOriginCount = 64
    package static let maximumOriginByteCount = 1024
    /// ipfs-cluster's: 100 MiB.
    package static let defaultShardByteLimit = 104_857_600

    package var name = ""
    package var replication = ReplicationFactors()
    /// Replaces the replication factors.
    package var erasure: ErasureParameters?
    /// `nil` leaves the shard size to the dataset's policy.
    package var requestedShardByteLimit: Int?
    /// `nil` leaves compression to the dataset's policy.
    package var compress: Bool?
    /// The only peers that may hold copies; empty for no restriction.
    package var userAllocations: [PeerID] = []
    /// `nil` for a pin that stays.
    package var expiry: Expiry?
    package var metadata: [String: String] = [:]
    /// Multiaddresses of peers that have the content; shown again, not used.
    package var origins: [String] = []
    package var version = VersionParameters()

    package init() {}

    /// A block joins a shard while the sum of the block sizes stays below this, in bytes.
    package var shardByteLimit: Int { requestedShardByteLimit ?? Self.defaultShardByteLimit }

    static let names =
        [
            "name", "pin-name", "replication", "replication-min", "replication-max", "shard-size",
            "user-allocations", "expire-at", "expire-in", "origins", "pin-update", "erasure",
            "erasure-min", "compress",
        ] + VersionParameters.names
    static let metadataPrefix = "meta-"

    /// Reads the query of a request that makes a pin and nothing else.
    package init(parsing items: [QueryItem], now: WallTime) throws(ParameterError) {
        // What ipfs-cluster's client sends when nobody has said anything.
        let ignored = [QueryItem(name: "shard-size", value: "0")]
        var reader = try ParameterReader(
            items.filter {
                !ignored.contains($0) && !["local", "stream-channels"].contains($0.name)
            })
        try self.init(&reader, now: now)
        if let mode = try reader.text("mode"), mode != "recursive" {
            throw .unsupported(name: "mode", value: mode, advice: "pins are recursive")
        }
        try reader.finish(known: Self.names + ["mode"])
    }

    init(_ reader: inout ParameterReader, now: WallTime) throws(ParameterError) {
        name = try Self.name(&reader)
        replication = try ReplicationFactors(&reader)
        erasure = try ErasureParameters.read(&reader, replication: replication)
        requestedShardByteLimit = try reader.size("shard-size", in: 1...Int.max)
        compress = try reader.flag("compress")
        userAllocations = try Self.userAllocations(&reader)
        expiry = try Expiry(of: .pin, &reader, now: now)
        metadata = try Self.metadata(&reader)
        origins = try Self.origins(&reader)
        version = try VersionParameters(&reader, name: name)
        if let value = try reader.text("pin-update") {
            throw .unsupported(
                name: "pin-update", value: value,
                advice: "add or pin the new content, then remove the old pin")
        }
    }

    /// The parameters that differ from the defaults, in an order that is always the same.
    package var queryItems: [QueryItem] {
        var items: [QueryItem] = []
        func add(_ name: String, _ value: String, unless isDefault: Bool) {
            if !isDefault { items.append(QueryItem(name: name, value: value)) }
        }
        add("name", name, unless: name.isEmpty)
        add("replication", ReplicationFactors.automaticValue, unless: !replication.isAutomatic)
        add("replication-min", "\(replication.minimum)", unless: replication.minimum == 0)
        add("replication-max", "\(replication.maximum)", unless: replication.maximum == 0)
        items += erasure?.queryItems ?? []
        add("shard-size", "\(shardByteLimit)", unless: requestedShardByteLimit == nil)
        add("compress", "\(compress == true)", unless: compress == nil)
        add(
            "user-allocations", userAllocations.map(\.description).joined(separator: ","),
            unless: userAllocations.isEmpty)
        if let expiry { items.append(expiry.queryItem) }
        add("origins", origins.joined(separator: ","), unless: origins.isEmpty)
        for (key, value) in metadata.sorted(by: { $0.key < $1.key }) {
            add(Self.metadataPrefix + key, value, unless: false)
        }
        return items + version.queryItems
    }

    // MARK: - One parameter each

    /// `name` of ipfs-cluster, `pin-name` of Kubo.
    static func name(_ reader: inout ParameterReader) throws(ParameterError) -> String {
        let names = [try reader.text("name"), try reader.text("pin-name")].compactMap { $0 }
        guard let name = names.first else { return "" }
        guard names.count == 1 || names[0] == names[1] else {
            throw .contradiction("name", "pin-name", advice: "specify only one")
        }
        guard name.unicodeScalars.count <= maximumNameLength, !name.utf8.contains(where: isControl)
        else {
            throw .invalid(
                name: "name", value: name,
                expected: "at most \(maximumNameLength) characters without control characters")
        }
        return name
    }

    private static func userAllocations(
        _ reader: inout ParameterReader
    ) throws(ParameterError) -> [PeerID] {
        var peers: [PeerID] = []
        let texts = try reader.list("user-allocations")
        guard texts.count <= maximumUserAllocationCount else {
            throw .invalid(
                name: "user-allocations", value: "\(texts.count) servers",
                expected: "at most \(maximumUserAllocationCount)")
        }
        for text in texts {
            guard let peer = try? PeerID(text) else {
                // The reason is the same for every text that is no peer ID: it is none.
                throw .invalid(
                    name: "user-allocations", value: text,
                    expected: "comma-separated peer IDs such as 12D3KooW…")
            }
            guard !peers.contains(peer) else {
                throw .invalid(
                    name: "user-allocations", value: text, expected: "every server at most once")
            }
            peers.append(peer)
        }
        return peers
    }

    private static func metadata(
        _ reader: inout ParameterReader
    ) throws(ParameterError) -> [String: String] {
        var metadata: [String: String] = [:]
        var byteCount = 0
        for (key, value) in reader.prefixed(metadataPrefix) {
            // The daemon adds the owner's entry, which has the eight digits of a token ID.
            let isOwner = key == "token" && value.utf8.count == 8
            if !isOwner { byteCount += key.utf8.count + value.utf8.count }
            guard metadata.updateValue(value, forKey: key) == nil else {
                throw .repeated(name: metadataPrefix + key)
            }
        }
        guard byteCount <= maximumMetadataByteCount else {
            throw .invalid(
                name: "meta-…", value: "\(byteCount) bytes",
                expected: "at most \(maximumMetadataByteCount) bytes of keys and values in total")
        }
        return metadata
    }

    private static func origins(_ reader: inout ParameterReader) throws(ParameterError) -> [String]
    {
        let origins = try reader.list("origins")
        guard origins.count <= maximumOriginCount else {
            throw .invalid(
                name: "origins", value: "\(origins.count) origins",
                expected: "at most \(maximumOriginCount)")
        }
        for origin in origins
        where !origin.hasPrefix("/") || !origin.contains("/p2p/")
            || origin.utf8.count > maximumOriginByteCount
        {
            throw .invalid(
                name: "origins", value: origin,
                expected: "multiaddresses with a peer ID, such as /ip4/192.0.2.1/tcp/4001/p2p/12D3…"
            )
        }
        return origins
    }
}

/// How many copies are wanted, as asked for: 0 where nothing was said, -1 for a copy on every peer.
package struct ReplicationFactors: Equatable, Sendable {
    package static let everywhere = -1
    package static let maximum = 1000
    /// The value of `replication` that leaves the choice to the cluster.
    package static let automaticValue = "auto"

    /// The cluster chooses again, even for a dataset that has a redundancy. Both factors are then 0.
    package var isAutomatic = false
    package var minimum = 0
    package var maximum = 0

    package init() {}

    /// - Throws: `contradiction` when the minimum is above the maximum or only one is -1; 0 goes
    ///   with anything.
    package init(minimum: Int, maximum: Int) throws(ParameterError) {
        self.minimum = minimum
        self.maximum = maximum
        guard minimum != 0, maximum != 0, minimum != maximum else { return }
        guard minimum != Self.everywhere, maximum != Self.everywhere, minimum < maximum else {
            throw .contradiction(
                "replication-min=\(minimum)", "replication-max=\(maximum)",
                advice:
                    "the minimum must not exceed the maximum, and -1 (every server) must be set for both"
            )
        }
    }

    init(_ reader: inout ParameterReader) throws(ParameterError) {
        let range = Self.everywhere...Self.maximum
        let isAutomatic = reader.take("replication", ifValueIs: Self.automaticValue)
        let both = try reader.number("replication", in: range)
        let minimum = try reader.number("replication-min", in: range)
        let maximum = try reader.number("replication-max", in: range)
        try self.init(minimum: both ?? minimum ?? 0, maximum: both ?? maximum ?? 0)
        guard !isAutomatic || self == ReplicationFactors() else {
            throw .contradiction(
                "replication=auto", "a replication factor", advice: "specify only one of them")
        }
        self.isAutomatic = isAutomatic
    }
}

private func isControl(_ byte: UInt8) -> Bool {
    byte < 0x20 || byte == 0x7F
}
