import FileImport
import Glibc
import IngestAPI

/// How an uploaded tree is pinned. Unset values use the dataset's policy or the service's defaults.
public struct UploadOptions: Sendable {
    public enum Redundancy: Sendable {
        /// The upload needs `minimum` replicas of each shard; repair maintains `maximum`.
        case replicas(minimum: Int, maximum: Int)
        /// Each shard is stored as `data + parity` fragments on distinct disks.
        case erasure(data: Int, parity: Int)
        /// The service chooses again for its current disks, even if the dataset has a redundancy.
        /// Requires cluster version 10.
        case automatic
    }

    /// The dataset name. An upload appends a version to the owner's dataset with this name.
    public var name: String?
    /// Describes the version. Requires `name`, like `ifVersion`.
    public var message: String?
    /// The upload fails with `version-conflict` unless this version is the newest; 0 for none.
    public var ifVersion: Int?
    public var base = UploadBase.newestVersion
    /// Reads every file, even if the hash cache lists it as unchanged.
    public var rehashes = false
    /// Lets a single file replace a directory, and a tree without files replace one with files.
    /// Otherwise such an upload fails with `would-replace`.
    public var replaces = false
    public var redundancy: Redundancy?
    /// The size limit for the blocks of one shard.
    public var shardByteCount: Int?
    /// Sets whether the dataset's shards are compressed; `nil` keeps its policy.
    public var compress: Bool?
    /// How long the pin lasts, rounded down to seconds; `nil` makes it permanent.
    public var lifetime: Duration?
    public var metadata: [String: String] = [:]
    /// How long to retry without progress. `nil` means 10 minutes, but no retry if the service is
    /// unreachable at the start.
    public var retryDuration: Duration?

    public init(name: String? = nil, redundancy: Redundancy? = nil) {
        self.name = name
        self.redundancy = redundancy
    }

    var queryItems: [QueryItem] {
        var values: [String: String] = [:]
        values["name"] = name
        values["message"] = message
        values["if-version"] = ifVersion?.description
        values["replace"] = replaces ? "true" : nil
        values["shard-size"] = shardByteCount?.description
        values["compress"] = compress?.description
        values["expire-in"] = lifetime.map { "\($0.components.seconds)s" }
        switch redundancy {
        case .replicas(let minimum, let maximum)?:
            values["replication-min"] = "\(minimum)"
            values["replication-max"] = "\(maximum)"
        case .erasure(let data, let parity)?: values["erasure"] = "\(data)+\(parity)"
        case .automatic?: values["replication"] = ReplicationFactors.automaticValue
        case nil: break
        }
        for (key, value) in metadata { values["meta-\(key)"] = value }
        return values.map { QueryItem(name: $0.key, value: $0.value) }
    }

    /// Validates the options with the service's own parser.
    func parameters(for tree: FileTree) throws -> AddParameters {
        var parameters = try AddParameters(
            parsing: queryItems,
            now: WallTime(seconds: Int64(time(nil))))
        parameters.profile = tree.profile
        parameters.overrides = tree.overrides
        _ = try parameters.importOptions()
        return parameters
    }
}
