import ArgumentParser

/// The number of replicas, as one number or as a range.
struct ReplicaFlags: ParsableArguments {
    @Option(
        parsing: .unconditional,
        help: ArgumentHelp("Number of replicas; sets both --rmin and --rmax.", valueName: "count"))
    var copies: Int?

    @Option(
        name: [.customLong("rmin"), .customLong("replication-min")], parsing: .unconditional,
        help: "Minimum number of replicas, which an upload needs to succeed; -1 for every server.")
    var replicationMin: Int?

    @Option(
        name: [.customLong("rmax"), .customLong("replication-max")], parsing: .unconditional,
        help: "Target number of replicas; -1 for every server.")
    var replicationMax: Int?

    var minimum: Int? { replicationMin ?? copies }
    var maximum: Int? { replicationMax ?? copies }

    func validate() throws {
        guard let copies else { return }
        guard replicationMin == nil, replicationMax == nil else {
            throw ValidationError(
                "--copies sets both --rmin and --rmax; use it alone, or those two")
        }
        guard copies >= 1 || copies == -1 else {
            throw ValidationError("--copies must be at least 1, or -1 for every server")
        }
    }
}
