import ArgumentParser
import Importer
import IngestAPI

/// Options of an add that decide about CIDs. They carry the names of Kubo's `add` and are checked
/// by the same code as a request's.
struct ImportFlags: ParsableArguments {
    static let defaultProfile = ImportProfile.unixfsV1_2025

    @Option(
        help:
            "Import defaults: unixfs-v1-2025 (the default), or unixfs-v0-2015 to match older tools."
    )
    var profile: String?

    @Option(
        name: [.customShort("s"), .long],
        help: "Chunking algorithm: size-N, rabin-MIN-AVG-MAX or buzhash.")
    var chunker: String?

    @Option(help: "File DAG layout: balanced or trickle.")
    var layout: String?

    @Flag(name: .shortAndLong, help: "Shorthand for --layout trickle.")
    var trickle = false

    @Option(help: "CID version: 0 or 1.")
    var cidVersion: Int?

    @Flag(inversion: .prefixedNo, help: "Store chunks as raw blocks, without a UnixFS wrapper.")
    var rawLeaves: Bool?

    @Option(help: "Hash function, e.g. sha2-256 or blake3.")
    var hash: String?

    @Flag(inversion: .prefixedNo, help: "Inline small blocks in their CIDs.")
    var inline: Bool?

    @Option(help: "Maximum size of an inlined block, in bytes.")
    var inlineLimit: String?

    @Option(help: "Maximum number of links per file node.")
    var maxFileLinks: Int?

    @Option(help: "Maximum number of links before a directory becomes a HAMT; 0 for no limit.")
    var maxDirectoryLinks: Int?

    @Option(help: "HAMT fanout: a power of two from 8 to 1024.")
    var maxHamtFanout: Int?

    @Option(help: "Size at which a directory becomes a HAMT.")
    var hamtDirectorySizeThreshold: String?

    @Option(help: "Directory size estimation: links, block or disabled.")
    var hamtDirectorySizeEstimation: String?

    @Flag(inversion: .prefixedNo, help: "Include empty directories.")
    var emptyDirs: Bool?

    @Flag(inversion: .prefixedNo, help: "Store the permissions of files and directories.")
    var preserveMode: Bool?

    @Flag(inversion: .prefixedNo, help: "Store modification times.")
    var preserveMtime: Bool?

    @Option(help: "Permissions to store for every entry, in octal, e.g. 0644.")
    var mode: String?

    @Option(help: "Modification time to store for every entry, in Unix seconds.")
    var mtime: Int64?

    @Option(help: "Nanosecond part of --mtime.")
    var mtimeNsecs: Int64?

    /// The flags as a request's query has them.
    func queryItems(defaultProfile: ImportProfile? = defaultProfile) throws -> [QueryItem] {
        func size(_ text: String?, _ flag: String) throws -> String? {
            try text.map { String(try FlagValue.size($0, flag: flag)) }
        }
        let threshold = try size(hamtDirectorySizeThreshold, "--hamt-directory-size-threshold")
        let values: [(String, String?)] = [
            ("profile", profile ?? defaultProfile?.rawValue),
            ("chunker", chunker),
            ("layout", layout),
            ("trickle", trickle ? "true" : nil),
            ("cid-version", cidVersion.map(String.init)),
            ("raw-leaves", rawLeaves.map(String.init)),
            ("hash", hash),
            ("inline", inline.map(String.init)),
            ("inline-limit", try size(inlineLimit, "--inline-limit")),
            ("max-file-links", maxFileLinks.map(String.init)),
            ("max-directory-links", maxDirectoryLinks.map(String.init)),
            ("max-hamt-fanout", maxHamtFanout.map(String.init)),
            ("hamt-directory-size-threshold", threshold),
            ("hamt-directory-size-estimation", hamtDirectorySizeEstimation),
            ("empty-dirs", emptyDirs.map(String.init)),
            ("preserve-mode", preserveMode.map(String.init)),
            ("preserve-mtime", preserveMtime.map(String.init)),
            // Without a leading zero, Kubo and the service read a decimal number.
            ("mode", mode.map { "0" + $0 }),
            ("mtime", mtime.map(String.init)),
            ("mtime-nsecs", mtimeNsecs.map(String.init)),
        ]
        return [QueryItem](given: values)
    }
}

/// Options of an add that decide about the pin and its copies.
struct PinFlags: ParsableArguments {
    @Option(
        name: .shortAndLong,
        help: "Dataset name. Creates a version, which inherits the dataset's policy.")
    var name: String?

    @Option(name: .shortAndLong, help: "Describe the new version. Requires --name.")
    var message: String?

    @Option(
        help: ArgumentHelp(
            "Fail unless this version of --name is still the newest; 0 if there must be none.",
            valueName: "number"))
    var ifVersion: Int?

    @OptionGroup var storage: StorageFlags

    @Option(help: "Pin lifetime, e.g. 72h or 7d. Default: permanent.")
    var expireIn: String?

    @Option(help: ArgumentHelp("Pin metadata. Repeatable.", valueName: "key=value"))
    var metadata: [String] = []

    func validate() throws {
        if name?.isEmpty != false, message != nil || ifVersion != nil {
            throw ValidationError("--message and --if-version require --name")
        }
    }

    func queryItems() throws -> [QueryItem] {
        let values: [(String, String?)] = [
            ("expire-in", expireIn),
            ("message", message),
            ("if-version", ifVersion.map(String.init)),
        ]
        let pairs = try metadata.map { text in
            guard let separator = text.firstIndex(of: "="), separator > text.startIndex else {
                throw CommandOutcome(
                    .local, "invalid --metadata '\(text)'; expected key=value")
            }
            return QueryItem(
                name: "meta-\(text[..<separator])",
                value: String(text[text.index(after: separator)...]))
        }
        return try [QueryItem](given: [("name", name)]) + storage.queryItems()
            + [QueryItem](given: values) + pairs
    }
}

/// Options of an upload that decide about its shards and their redundancy.
struct StorageFlags: ParsableArguments {
    @Option(
        help: """
            Size limit for the blocks of one shard, e.g. 500MiB. Default: the dataset's, or the \
            daemon's cluster.shard-size.
            """
    )
    var shardSize: String?

    @OptionGroup var replicas: ReplicaFlags

    @Option(
        help: ArgumentHelp(
            "Store each shard as K data and M parity fragments on distinct disks, e.g. 4+2.",
            valueName: "K+M"))
    var erasure: String?

    @Option(
        help: "Minimum number of fragments for the upload to succeed, at least K+1. Default: K+M.")
    var erasureMin: Int?

    @Option(help: "Restrict replicas to these servers (comma-separated server IDs).")
    var allocations: String?

    @OptionGroup var compression: CompressionFlag

    func queryItems() throws -> [QueryItem] {
        let shardByteCount = try shardSize.map { try FlagValue.shardSize($0) }
        return [QueryItem](given: [
            ("shard-size", shardByteCount.map(String.init)),
            ("erasure", erasure),
            ("erasure-min", erasureMin.map(String.init)),
            ("user-allocations", allocations),
        ]) + replicas.queryItems + compression.queryItems
    }
}

extension [QueryItem] {
    fileprivate init(given values: [(String, String?)]) {
        self = values.compactMap { name, value in value.map { QueryItem(name: name, value: $0) } }
    }
}
