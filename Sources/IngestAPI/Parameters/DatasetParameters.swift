/// The `keep-…` parameters of a prune or a policy. `nil` is omitted, and 0 turns a rule off.
package struct RetentionParameters: Equatable, Sendable {
    package static let names = [
        "keep-last", "keep-within", "keep-hourly", "keep-daily", "keep-weekly", "keep-monthly",
    ]

    package var last: Int?
    /// In milliseconds.
    package var within: Int?
    package var hourly: Int?
    package var daily: Int?
    package var weekly: Int?
    package var monthly: Int?

    package var isEmpty: Bool {
        [last, within, hourly, daily, weekly, monthly].allSatisfy { $0 == nil }
    }

    init(_ reader: inout ParameterReader) throws(ParameterError) {
        // An unset shell variable must not drop a rule.
        for name in Self.names where reader.isEmpty(name) {
            throw .invalid(name: name, value: "", expected: "a value, or 0 to turn the rule off")
        }
        let range = 0...Int(Int32.max)
        last = try reader.number("keep-last", in: range)
        within = try reader.retentionMilliseconds("keep-within", off: "0")
        hourly = try reader.number("keep-hourly", in: range)
        daily = try reader.number("keep-daily", in: range)
        weekly = try reader.number("keep-weekly", in: range)
        monthly = try reader.number("keep-monthly", in: range)
    }
}

extension ParameterReader {
    /// A duration of at least a second, or 0 for the word that turns the setting off.
    fileprivate mutating func milliseconds(
        _ name: String, off: String, syntax: String = "a duration such as 10m",
        parse: (String) -> Duration? = GoDuration.parse
    ) throws(ParameterError) -> Int? {
        guard let text = try text(name) else { return nil }
        if text == off { return 0 }
        guard let duration = parse(text), duration >= .seconds(1) else {
            throw .invalid(name: name, value: text, expected: "\(syntax), from 1s, or \(off)")
        }
        return Int(duration / .milliseconds(1))
    }

    fileprivate mutating func retentionMilliseconds(_ name: String, off: String)
        throws(ParameterError) -> Int?
    {
        try milliseconds(
            name, off: off, syntax: RetentionPeriod.syntax, parse: RetentionPeriod.parse)
    }
}

/// The query of `POST /catalog/{name}`, which changes a dataset's policy.
package struct DatasetParameters: Equatable, Sendable {
    private static let ownNames =
        RetentionParameters.names + [
            "retention", "shard-size", "compress", "auto-commit", "lock-for", "keep-for", "owner",
        ]
    private static let pinNames = [
        "replication", "replication-min", "replication-max", "erasure", "erasure-min",
        "user-allocations", "unset",
    ]

    /// The redundancy, allocations and metadata.
    package let update: PinUpdateParameters
    /// 0 stands for a single shard of any size.
    package let shardByteLimit: Int?
    package let compress: Bool?
    package let retention: RetentionParameters
    package let removesRetention: Bool
    /// How long after its last write a draft is committed, in milliseconds; 0 turns that off.
    package let autoCommitDelay: Int?
    /// How long a pruned version can be restored, in milliseconds; 0 returns to the default.
    package let undoWindow: Int?
    /// For `LockParameters.policy`.
    package let lockFor: String?

    package init(parsing items: [QueryItem], now: WallTime) throws(ParameterError) {
        let isPinOption = { (item: QueryItem) in
            Self.pinNames.contains(item.name) || item.name.hasPrefix(PinParameters.metadataPrefix)
        }
        var reader = try ParameterReader(items.filter { !isPinOption($0) })
        _ = try reader.text("owner")
        shardByteLimit = try reader.size("shard-size")
        compress = try reader.flag("compress")
        retention = try RetentionParameters(&reader)
        autoCommitDelay = try reader.milliseconds("auto-commit", off: "off")
        undoWindow = try reader.retentionMilliseconds("keep-for", off: "default")
        lockFor = try reader.text("lock-for")
        let mode = try reader.text("retention")
        try reader.finish(known: Self.ownNames + Self.pinNames)
        if let mode, mode != "off" {
            throw .invalid(name: "retention", value: mode, expected: "off")
        }
        removesRetention = mode != nil
        guard !removesRetention || retention.isEmpty else {
            throw .contradiction("retention=off", "keep-…", advice: "specify only one")
        }
        update = try PinUpdateParameters(
            parsing: items.filter(isPinOption) + [QueryItem(name: "update", value: "true")],
            now: now)
        if let field = update.unsetFields.first(where: { $0 != .allocations }) {
            throw .invalid(
                name: "unset", value: field.rawValue, expected: "user-allocations or meta-KEY")
        }
    }
}

/// The query of the other `/catalog` routes and of `GET /resolve`.
package struct CatalogParameters: Equatable, Sendable {
    /// The versions that a reference can mean.
    package enum Scope: String, CaseIterable, Sendable {
        case pinned, any
        case removedFirst = "removed-first"
    }

    package static let pageLimit = 1_000

    package let limit: Int
    package let after: String?
    package let isRemoved: Bool
    /// Only the caller's own dataset is meant.
    package let isOwn: Bool
    package let isDryRun: Bool
    /// A prune also deletes the versions that were removed earlier.
    package let purges: Bool
    package let showsUsage: Bool
    package let retention: RetentionParameters
    /// A new name or owner.
    package let destination: String?
    package let version: String?
    /// A removal fails unless this version is the newest; 0 requires that there is none.
    package let expectedVersion: Int?
    /// The version that a transfer of attributes is relative to.
    package let base: String?
    /// The transfer is of amended attributes, which the receiver dates with `amendedAt`.
    package let isAmended: Bool
    package let amendedAt: WallTime?
    /// The receiver keeps its own amendments.
    package let merges: Bool
    package let reference: String?
    package let allowsPath: Bool
    package let scope: Scope

    /// - Parameter names: The parameters that the route accepts in addition to `owner`.
    package init(parsing items: [QueryItem], accepting names: [String]) throws(ParameterError) {
        var reader = try ParameterReader(items, accepting: names + ["owner"])
        limit = try reader.number("limit", in: 1...Self.pageLimit) ?? Self.pageLimit
        after = try reader.text("after")
        isRemoved = try reader.flag("removed") ?? false
        isOwn = try reader.flag("own") ?? false
        isDryRun = try reader.flag("dry-run") ?? false
        purges = try reader.flag("purge") ?? false
        showsUsage = try reader.flag("usage") ?? false
        retention = try RetentionParameters(&reader)
        destination = try reader.text("to")
        version = try reader.text("version")
        expectedVersion = try reader.expectedVersion()
        base = try reader.text("base")
        isAmended = try reader.flag("amended") ?? false
        merges = try reader.flag("merge") ?? false
        let time = try reader.text("amended-at")
        amendedAt = time.flatMap { WallTime($0) }
        if let time, amendedAt == nil {
            throw .invalid(
                name: "amended-at", value: time, expected: "a time such as 2030-01-31T00:00:00Z")
        }
        reference = try reader.text("ref")
        allowsPath = try reader.flag("path") ?? false
        scope = try reader.choice("scope") ?? .pinned
    }
}

/// The query of `GET /catalog/{name}/versions`.
package struct VersionListParameters: Equatable, Sendable {
    private static let longestWait = Duration.seconds(300)

    package let limit: Int
    package let after: String?
    package let isRemoved: Bool
    /// Selects the versions that differ from their predecessors at this path.
    package let path: DatasetPath?
    /// Selects the versions above this number, oldest first.
    package let since: Int?
    /// How long the response waits for such a version.
    package let wait: Duration

    package init(parsing items: [QueryItem]) throws(ParameterError) {
        var reader = try ParameterReader(
            items, accepting: ["owner", "removed", "limit", "after", "path", "since", "wait"])
        let pageLimit = CatalogParameters.pageLimit
        limit = try reader.number("limit", in: 1...pageLimit) ?? pageLimit
        after = try reader.text("after")
        isRemoved = try reader.flag("removed") ?? false
        path =
            if let text = try reader.text("path") { try DatasetPath(text, parameter: "path") } else
            { nil }
        since = try reader.number("since", in: 0...Int.max)
        wait = .milliseconds(try reader.milliseconds("wait", off: "0") ?? 0)
        if wait > .zero, since == nil || wait > Self.longestWait {
            throw .unsupported(
                name: "wait", value: "\(wait.components.seconds)s",
                advice: "it requires since, and is at most 5m")
        }
        let given = [("since", since != nil), ("path", path != nil), ("removed", isRemoved)]
            .filter(\.1).map(\.0)
        if given.count > 1 { throw .contradiction(given[0], given[1], advice: "specify only one") }
        if since != nil, after != nil {
            throw .contradiction("since", "after", advice: "continue with since")
        }
    }
}
