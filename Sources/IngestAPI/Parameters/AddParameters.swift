import Importer
import Multiformats

/// The query parameters of `POST /add` and of `POST /api/v0/add`.
///
/// Both paths take the union of ipfs-cluster's names, Kubo's names and ours. Kubo's `mode` (octal
/// permission bits) and ipfs-cluster's (`recursive` or `direct`) share a name; the value tells.
package struct AddParameters: Equatable, Sendable {
    package enum Format: String, CaseIterable, Sendable {
        /// Files and directories to import.
        case unixfs
        /// One CAR file whose blocks are taken as they are.
        case car
        /// One tar archive to unpack.
        case tar
    }

    /// The client's counts for a CAR, which are only displayed. A partial CAR omits the blocks from
    /// which the daemon could compute them.
    package struct Totals: Equatable, Sendable {
        package var contentByteCount: Int?
        package var fileCount: Int?
    }

    package var format = Format.unixfs
    /// For a tar: unpacked bytes per byte of the archive; 0 for no limit, `nil` for the default.
    package var maxExpansion: Int?
    package var profile = ImportProfile.unixfsV0_2015
    /// What was asked for beyond the profile.
    package var overrides = ImportOptions.Overrides()
    package var pin = PinParameters()
    /// The CID or pin name of an earlier version, whose blocks are not stored again.
    package var base: String?
    /// Selects among several owners of the name in `base`.
    package var baseOwner: String?
    /// Takes the newest version of the dataset as the base, if there is one. No query expresses it.
    package var reusesNewestVersion = false
    /// Whether stored blocks may take the place of those that the client sends.
    package var allowsBase: Bool { base != nil || reusesNewestVersion }
    /// Set if the upload edits the dataset `pin.name`.
    package var target: UploadTarget?
    /// Permits the uploads that `WouldReplace` describes.
    package var replaces = false
    /// Not part of the query.
    package var terms = UploadTerms()
    package var totals = Totals()
    /// False asks for a single shard without size limit.
    package var isSharded = true
    /// ipfs-cluster's way to add first to the peer that was asked, and to pin afterwards. Where the
    /// copies end up is the same, and here they go there at once, so that nothing depends on it.
    package var prefersLocalPeer = false
    /// Answer with lines as entries are done; otherwise with one JSON array at the end.
    package var streamsOutput = true
    /// With `streamsOutput`: lines also tell how many bytes of a file have come.
    package var reportsProgress = false
    /// Report version 0 CIDs as version 1. The stored blocks and the pin are unaffected.
    package var reportsCIDv1 = false
    /// The encoding of version 1 CIDs in the response.
    package var cidBase = Multibase.base32

    package init() {}

    /// The dataset that the upload writes to, whatever its name is now.
    package var datasetID: Int? { pin.name.isEmpty ? nil : target?.datasetID ?? terms.dataset }

    /// The size limit of shards, in bytes; nil for none.
    package var shardByteLimit: Int? {
        isSharded ? pin.shardByteLimit : nil
    }

    /// The options that determine the CIDs of files and directories, as a query string: the profile,
    /// and the overrides that change it. Wrapping and fixed modes and times count as content.
    package var cidOptions: String {
        let first = QueryItem(name: "profile", value: profile.rawValue)
        func resolved(_ items: [QueryItem]) -> ImportOptions? {
            // An override that the others need must stay, as one that has an effect does.
            try? AddParameters(parsing: [first] + items, now: .zero).importOptions()
        }
        var items = overrides.general.queryItems
        let options = resolved(items)
        for item in items {
            let others = items.filter { $0 != item }
            if options != nil, resolved(others) == options { items = others }
        }
        return QueryString.encode([first] + items)
    }

    /// Resolves profile and overrides.
    ///
    /// - Throws: `importOptions` with the first contradiction.
    package func importOptions() throws(ParameterError) -> ImportOptions {
        do {
            var options = try ImportOptions(profile: profile, overrides: overrides)
            options.isArchive = format == .tar
            return options
        } catch {
            throw .importOptions(error)
        }
    }

    /// Reads a query.
    ///
    /// - Parameters:
    ///   - items: The decoded query; see `QueryString.parse`.
    ///   - now: What `expire-at` is compared with.
    /// - Throws: The first parameter that is unknown, repeated, malformed, contradicted by another
    ///   or not supported. Import options are resolved too, so that nothing is left to refuse later.
    package init(parsing items: [QueryItem], now: WallTime) throws(ParameterError) {
        // Kubo's client has applied these rules, and sends them all the same.
        var reader = try ParameterReader(items, repeatable: ["ignore"])
        try refuseUnsupported(&reader)
        try readFormat(&reader, items)
        try readMode(&reader)
        try readImportParameters(&reader)
        pin = try PinParameters(&reader, now: now)
        target = try UploadTarget.read(&reader, items, pin: pin)
        if target?.path.endsInSlash == true, format == .unixfs { overrides.wrap = true }
        try readBase(&reader)
        try readTotals(&reader)
        replaces = try reader.flag("replace") ?? false
        isSharded = try reader.flag("shard") ?? true
        prefersLocalPeer = try reader.flag("local") ?? false
        streamsOutput = try reader.flag("stream-channels") ?? true
        reportsProgress = try reader.flag("progress") ?? false
        try readCIDFormat(&reader)
        try ignoreClientOptions(&reader)
        try reader.finish(known: Self.names)
        try refuseWrapping()
        _ = try importOptions()
    }

    /// The parameters that differ from the defaults, in an order that is always the same. Parsing
    /// them gives an equal value.
    package var queryItems: [QueryItem] {
        var items: [QueryItem] = []
        func add(_ name: String, _ value: String?) {
            if let value { items.append(QueryItem(name: name, value: value)) }
        }
        func add(_ name: String, _ value: Bool, default preset: Bool) {
            if value != preset { add(name, "\(value)") }
        }
        add("format", format == .unixfs ? nil : format.rawValue)
        add("max-expansion", maxExpansion.map { "\($0)" })
        let hasProfile = profile != .unixfsV0_2015 || target?.hasProfile == true
        add("profile", hasProfile ? profile.rawValue : nil)
        items += overrides.queryItems + pin.queryItems
        add("target", target?.path.description)
        add("draft", target?.draft)
        add("draft-id", target?.draftIdentity?.description)
        add("temporary", target?.isTemporary ?? false, default: false)
        add("dataset-id", target?.datasetID.map { "\($0)" })
        add("if-absent", target?.addsOnly ?? false, default: false)
        add("if-unchanged-since", target?.seenVersion?.description)
        add("base", base)
        add("base-owner", baseOwner)
        add("content-size", totals.contentByteCount.map { "\($0)" })
        add("file-count", totals.fileCount.map { "\($0)" })
        add("replace", replaces, default: false)
        add("shard", isSharded, default: true)
        add("local", prefersLocalPeer, default: false)
        add("stream-channels", streamsOutput, default: true)
        add("progress", reportsProgress, default: false)
        add("cid-base", cidBase == .base32 ? nil : cidBase.name)
        add("upgrade-cidv0-in-output", reportsCIDv1, default: cidBase != .base32)
        return items
    }

    // MARK: - Groups of parameters

    /// Every name the two paths take, for suggestions; `meta-KEY` comes on top.
    static let names =
        [
            "format", "profile", "mode", "shard", "local", "stream-channels", "progress", "no-pin",
            "nocopy", "only-hash", "pin", "to-files", "trickle", "cid-base",
            "upgrade-cidv0-in-output", "base", "base-owner", "content-size", "file-count",
            "max-expansion", "replace",
        ] + ImportOptions.Overrides.names + PinParameters.names + UploadTarget.names + clientOptions

    /// Options that act in the client, which sends them all the same. Walking directories,
    /// skipping hidden files and printing less are done before or after the request.
    private static let clientOptions = [
        "recursive", "hidden", "quiet", "quieter", "silent", "fscache", "dereference-args",
        "dereference-symlinks", "stdin-name", "ignore", "ignore-rules-path", "encoding", "offline",
        "timeout", "fast-provide-root", "fast-provide-dag", "fast-provide-wait", "arg",
        // Kubo's global options. Only the Authorization header authenticates, never `api-auth`.
        "api", "api-auth", "repo-dir", "config-file", "config", "debug", "help", "h",
    ]

    /// Switches among the client's options; their values are checked so that a slip is noticed.
    private static let clientFlags = [
        "recursive", "hidden", "quiet", "quieter", "silent", "fscache", "dereference-args",
        "dereference-symlinks", "offline", "fast-provide-root", "fast-provide-dag",
        "fast-provide-wait", "debug", "help", "h",
    ]

    private func ignoreClientOptions(_ reader: inout ParameterReader) throws(ParameterError) {
        for name in Self.clientFlags { _ = try reader.flag(name) }
        if let encoding = try reader.text("encoding"), encoding != "json" {
            throw .unsupported(
                name: "encoding", value: encoding, advice: "responses are always JSON")
        }
        for name in Self.clientOptions { while try reader.text(name) != nil {} }
    }

    private func refuseUnsupported(_ reader: inout ParameterReader) throws(ParameterError) {
        for (name, advice) in [
            ("no-pin", "stored content is always pinned; remove the pin afterwards"),
            ("nocopy", "the service always stores the blocks itself"),
            ("only-hash", "use ingest-cli add --only-hash, which runs offline"),
        ] where try reader.flag(name) == true {
            throw .unsupported(name: name, value: "true", advice: advice)
        }
        if try reader.flag("pin") == false {
            throw .unsupported(
                name: "pin", value: "false",
                advice: "stored content is always pinned; remove the pin afterwards")
        }
        if let path = try reader.text("to-files") {
            throw .unsupported(
                name: "to-files", value: path, advice: "ingestd has no mutable file system (MFS)")
        }
    }

    private mutating func readFormat(_ reader: inout ParameterReader, _ items: [QueryItem])
        throws(ParameterError)
    {
        if items.contains(QueryItem(name: "format", value: "zip")) {
            throw .unsupported(
                name: "format", value: "zip",
                advice: "a zip archive cannot be streamed; use ingest-cli add --format zip")
        }
        format = try reader.choice("format") ?? .unixfs
        maxExpansion = try reader.number("max-expansion", in: 0...Int(1) << 53)
        if let maxExpansion, format != .tar {
            throw .unsupported(
                name: "max-expansion", value: "\(maxExpansion)", advice: "it requires format=tar")
        }
        // These are accepted only because Kubo's client sends them after it has applied them.
        if format == .tar, let item = items.first(where: { $0.name.hasPrefix("ignore") }) {
            throw .unsupported(
                name: item.name, value: item.value ?? "",
                advice: "only ingest-cli applies ignore rules to an archive")
        }
    }

    private mutating func readBase(_ reader: inout ParameterReader) throws(ParameterError) {
        base = try reader.text("base")
        baseOwner = try reader.text("base-owner")
        if base == nil, let baseOwner {
            throw .unsupported(name: "base-owner", value: baseOwner, advice: "it requires base")
        }
    }

    private mutating func readTotals(_ reader: inout ParameterReader) throws(ParameterError) {
        let range = 0...Int(1) << 53
        totals.contentByteCount = try reader.number("content-size", in: range)
        totals.fileCount = try reader.number("file-count", in: range)
        guard format != .car, totals != Totals() else { return }
        throw .contradiction(
            "content-size or file-count", "a file upload", advice: "they require format=car")
    }

    /// As in Kubo, `cid-base` implies `upgrade-cidv0-in-output` unless that is set explicitly.
    private mutating func readCIDFormat(_ reader: inout ParameterReader) throws(ParameterError) {
        let base = try reader.text("cid-base")
        if let base {
            let known = Multibase.allCases
            guard
                let found = known.first(where: {
                    base == $0.name || Array(base.utf8) == [$0.rawValue]
                })
            else {
                throw .unsupported(
                    name: "cid-base", value: base,
                    advice: "use one of \(known.map(\.name).joined(separator: ", "))")
            }
            cidBase = found
        }
        reportsCIDv1 = try reader.flag("upgrade-cidv0-in-output") ?? (base != nil)
    }

    private mutating func readMode(_ reader: inout ParameterReader) throws(ParameterError) {
        var copy = reader
        switch try copy.text("mode") {
        case nil:
            return
        case "recursive":
            reader = copy
        case "direct":
            throw .unsupported(
                name: "mode", value: "direct", advice: "pins are always recursive; omit mode")
        default:
            overrides.mode = try reader.permissions("mode")
        }
    }

    private mutating func readImportParameters(
        _ reader: inout ParameterReader
    ) throws(ParameterError) {
        profile = try reader.profile() ?? profile
        try overrides.read(&reader)
        guard let isTrickle = try reader.flag("trickle") else { return }
        let layout = isTrickle ? FileLayout.trickle : .balanced
        guard overrides.layout ?? layout.rawValue == layout.rawValue else {
            throw .contradiction(
                "trickle=\(isTrickle)", "layout=\(overrides.layout ?? "")",
                advice: "specify only one of them")
        }
        overrides.layout = layout.rawValue
    }

    private func refuseWrapping() throws(ParameterError) {
        guard format != .unixfs, overrides.wrap == true else { return }
        let reason =
            format == .car ? "CAR blocks are imported unchanged" : "the root is a directory already"
        throw .contradiction(
            "format=\(format.rawValue)", "wrap-with-directory=true",
            advice: "\(reason), so omit one of the two")
    }
}
