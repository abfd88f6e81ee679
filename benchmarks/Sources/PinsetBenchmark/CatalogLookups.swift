import Multiformats
import Pinset

/// Compares lookups among 100,000 versions in 1,000 datasets with the same among 100 versions.
enum CatalogLookups {
    private static let (pageSize, rounds, callsPerRound) = (100, 31, 200)

    /// A state whose datasets have equally many versions, each with a root and a shard of its own.
    private struct Sample {
        let state: PinsetState
        let names: [String]
        let versionCount: Int

        init(datasetCount: Int, versionCount: Int) throws {
            var cluster = Cluster(peers: 0..<12)
            cluster.activateNewestVersion()
            names = (0..<datasetCount).map { "project/dataset-\($0)" }
            var (filling, commits) = (Cluster.Filling(), Samples())
            for _ in 0..<versionCount {
                for name in names {
                    let id = cluster.openUpload(named: name)
                    _ = try cluster.commit(id, cluster.fill(id, shardCount: 1, &filling), &commits)
                }
            }
            state = cluster.state
            self.versionCount = versionCount
        }

        /// Successive calls visit different datasets, so that large states miss the CPU's caches.
        func name(_ call: Int) -> String { names[call * 7919 % names.count] }
    }

    static func run() throws {
        let large = try Sample(datasetCount: 1000, versionCount: 100)
        let oneDataset = try Sample(datasetCount: 1, versionCount: 100)
        let oneVersionEach = try Sample(datasetCount: 100, versionCount: 1)
        printRow("Lookup", "100 versions", "100,000 versions", "Ratio")
        printRow("---", "--:", "--:", "--:")
        try compare("Resolve `NAME/path`", oneDataset, large, expecting: 1) { sample, call in
            try sample.state.resolve("\(sample.name(call))/a/b", for: nil, allowingPath: true).count
        }
        try compare("Resolve `NAME@7`", oneDataset, large, expecting: 1) { sample, call in
            let reference = "\(sample.name(call))@\(1 + call % sample.versionCount)"
            return try sample.state.resolve(reference, for: nil).count
        }
        try compare("Page of 100 versions", oneDataset, large, expecting: pageSize) {
            sample, call in
            let dataset = try sample.state.resolveDataset(sample.name(call), for: nil)
            return described(sample.state.versions(of: dataset.id, limit: pageSize), sample.state)
        }
        try compare("Page of 100 datasets", oneVersionEach, large, expecting: pageSize) {
            sample, call in
            let after = sample.names.count > pageSize ? "project/dataset-\(1 + call % 8)" : ""
            let page = sample.state.datasets(
                after: DatasetCursor(name: after, owner: ""), limit: pageSize)
            return described(
                page.compactMap { sample.state.version(.latest, of: $0.id) }, sample.state)
        }
    }

    /// Reads what a listing shows of each version, and counts the healthy ones.
    private static func described(_ claims: [Claim], _ state: PinsetState) -> Int {
        var assessor = RootAssessor(offline: [])
        return claims.compactMap { state.record(of: $0, withOwnPolicy: true) }.count {
            let condition = assessor.condition(of: $0, in: state)
            return condition.referencedByteCount > 0 && condition.census.health == .healthy
        }
    }

    /// Prints the medians of alternating rounds.
    private static func compare(
        _ title: String, _ small: Sample, _ large: Sample, expecting count: Int,
        _ lookup: (Sample, Int) throws -> Int
    ) throws {
        var times = [Samples(), Samples()]
        for round in 0..<rounds {
            for (index, sample) in [small, large].enumerated() {
                try times[index].time {
                    for call in round * callsPerRound..<(round + 1) * callsPerRound {
                        let found = try lookup(sample, call)
                        precondition(found == count, "\(title) found \(found) of \(count)")
                    }
                }
            }
        }
        let medians = times.map { $0.median / Double(callsPerRound) }
        printRow(title, text(medians[0]), text(medians[1]), digits(medians[1] / medians[0]))
    }
}
