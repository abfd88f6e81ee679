import ArgumentParser
import IngestAPI

/// The options that both `pin update` and `dataset set` change.
struct PolicyFlags: ParsableArguments {
    @OptionGroup var replicas: ReplicaFlags

    @Option(
        help: ArgumentHelp(
            "Convert to K data and M parity fragments, e.g. 4+2. A number of --copies "
                + "converts back to replicas.", valueName: "K+M"))
    var erasure: String?

    @Option(help: "Comma-separated IDs of the only servers that may hold replicas.")
    var allocations: String?

    @Flag(help: "Allow replicas on all servers.")
    var noAllocations = false

    @Option(help: ArgumentHelp("Set a metadata entry; may be repeated.", valueName: "key=value"))
    var metadata: [String] = []

    @Option(help: ArgumentHelp("Remove a metadata entry; may be repeated.", valueName: "key"))
    var unsetMetadata: [String] = []

    func validate() throws {
        guard replicas.replicationMin != 0, replicas.replicationMax != 0 else {
            throw ValidationError("A pin needs at least one replica; use `pin rm` to remove it.")
        }
    }

    func queryItems() throws -> [QueryItem] {
        var items = [QueryItem](nonEmpty: ["erasure": erasure, "user-allocations": allocations])
        items += replicas.queryItems
        for entry in metadata {
            let parts = entry.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            guard parts.count == 2, !parts[0].isEmpty else {
                throw ValidationError("--metadata '\(entry)' must have the form key=value.")
            }
            items.append(QueryItem(name: "meta-\(parts[0])", value: String(parts[1])))
        }
        var unset = unsetMetadata.map { "meta-\($0)" }
        if noAllocations || allocations == "" { unset.append("user-allocations") }
        return items + unset.map { QueryItem(name: "unset", value: $0) }
    }
}

extension [QueryItem] {
    /// Omits the absent and empty values.
    init(nonEmpty values: KeyValuePairs<String, String?>) {
        self = values.filter { $0.value?.isEmpty == false }.map {
            QueryItem(name: $0.key, value: $0.value)
        }
    }
}
