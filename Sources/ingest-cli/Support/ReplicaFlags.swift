import ArgumentParser
import IngestAPI

/// The number of replicas, as one number or as a range, or the automatic redundancy.
struct ReplicaFlags: ParsableArguments {
    enum Copies: Equatable {
        case automatic
        case count(Int)
    }

    @Option(
        parsing: .unconditional,
        help: ArgumentHelp(
            "Number of replicas, which sets both --rmin and --rmax; or auto, to let the service "
                + "choose replicas or an erasure code.", valueName: "count|auto"),
        transform: Self.parseCopies)
    var copies: Copies?

    @Option(
        name: [.customLong("rmin"), .customLong("replication-min")], parsing: .unconditional,
        help: "Minimum number of replicas, which an upload needs to succeed; -1 for every server.")
    var replicationMin: Int?

    @Option(
        name: [.customLong("rmax"), .customLong("replication-max")], parsing: .unconditional,
        help: "Target number of replicas; -1 for every server.")
    var replicationMax: Int?

    var queryItems: [QueryItem] {
        switch copies {
        case .automatic: [QueryItem(name: "replication", value: ReplicationFactors.automaticValue)]
        case .count(let count): Self.queryItems(minimum: count, maximum: count)
        case nil: Self.queryItems(minimum: replicationMin, maximum: replicationMax)
        }
    }

    func validate() throws {
        guard let copies else { return }
        guard replicationMin == nil, replicationMax == nil else {
            throw ValidationError(
                "--copies sets both --rmin and --rmax; use it alone, or those two")
        }
        if case .count(let count) = copies, count < 1, count != ReplicationFactors.everywhere {
            throw ValidationError("--copies must be at least 1, auto, or -1 for every server")
        }
    }

    private static func parseCopies(_ text: String) throws -> Copies {
        if text == ReplicationFactors.automaticValue { return .automatic }
        guard let count = Int(text) else {
            throw ValidationError("use a number of replicas, or auto")
        }
        return .count(count)
    }

    private static func queryItems(minimum: Int?, maximum: Int?) -> [QueryItem] {
        [QueryItem](nonEmpty: [
            "replication-min": minimum?.description, "replication-max": maximum?.description,
        ])
    }
}
