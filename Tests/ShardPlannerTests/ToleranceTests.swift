import Multiformats
import SeededRandom
import Testing

@testable import ShardPlanner

/// The computed tolerances against an exhaustive search on small clusters.
struct ToleranceTests {
    private struct Survived: Hashable, Comparable {
        let hosts: Int
        let zones: Int

        init(hosts: Int, zones: Int) { (self.hosts, self.zones) = (hosts, zones) }
        init(_ tolerance: Tolerance) { (hosts, zones) = (tolerance.hosts, tolerance.zones) }

        func covers(_ other: Survived) -> Bool { hosts >= other.hosts && zones >= other.zones }

        static func < (left: Survived, right: Survived) -> Bool {
            (left.hosts, left.zones) < (right.hosts, right.zones)
        }
    }

    /// Up to seven servers with up to four disks each, in up to four uneven zones.
    private struct Cluster {
        var random: SeededGenerator
        var servers: [[Site]] = []
        var scheme: ErasureScheme?
        var fileCount = 0

        var sites: [Site] { servers.flatMap(\.self) }

        init(seed: UInt64) throws {
            random = SeededGenerator(seed: seed)
            let zoneCount = number(1...4)
            for server in 0..<number(3...7) {
                let zone = number(0...1) == 0 ? 0 : server % zoneCount
                let owner = try AllocateTests.peer(200 + server)
                servers.append(
                    try (0..<number(1...4)).map {
                        Site(
                            peer: try AllocateTests.peer(10 * server + $0), zone: "z\(zone)",
                            host: "h\(server)", owner: owner)
                    })
            }
            fileCount = number(3...min(9, sites.count))
            let dataCount = number(1...fileCount - 1)
            guard dataCount > 1 else { return }
            scheme = try ErasureScheme(dataCount: dataCount, parityCount: fileCount - dataCount)
        }

        mutating func number(_ range: ClosedRange<Int>) -> Int {
            .random(in: range, using: &random)
        }

        mutating func randomFiles(_ count: Int) -> [PlacementRule.File] {
            sites.shuffled(using: &random).prefix(count).enumerated().map {
                PlacementRule.File($1, number: scheme == nil ? 0 : $0 % fileCount)
            }
        }

        /// What every placement survives.
        var possible: Set<Survived> {
            var placements: [[Site]] = [[]]
            for disks in servers {
                placements = placements.flatMap { chosen in
                    (0...min(disks.count, fileCount - chosen.count)).map {
                        chosen + disks.prefix($0)
                    }
                }
            }
            return Set(
                placements.filter { $0.count == fileCount }.map {
                    Survived(Tolerance(of: $0, scheme: scheme))
                })
        }

        var redundancy: Redundancy {
            scheme.map(Redundancy.erasure) ?? .replicas(min: fileCount, max: fileCount)
        }

        func rule(_ files: [PlacementRule.File]) -> PlacementRule {
            PlacementRule(
                files: files, scheme: scheme, demands: [PlacementDemand(redundancy)],
                members: Topology(sites, in: .disk), ranking: .tolerance)
        }
    }

    private static let seeds: Range<UInt64> = 0..<300

    private func survivedFailures<Label: Hashable>(
        of forms: [StoredForm], by label: (Site) -> Label
    ) -> Int {
        let labels = Array(Set(forms.flatMap(\.files).map { label($0.site) }))
        let masks = forms.map { form in
            Dictionary(grouping: form.files, by: \.number).values.map { copies in
                copies.reduce(0) { $0 | 1 << (labels.firstIndex(of: label($1.site)) ?? 0) }
            }
        }
        let fatal = (0..<1 << labels.count).filter { failed in
            zip(forms, masks).allSatisfy { $1.count { $0 & ~failed != 0 } < $0.dataCount }
        }
        return (fatal.map(\.nonzeroBitCount).min() ?? 0) - 1
    }

    @Test func duplicatesAndSeveralFormsSurviveWhatTryingFailuresFinds() throws {
        for seed in Self.seeds {
            var cluster = try Cluster(seed: seed)
            let (count, replicaCount) = (cluster.number(1...9), cluster.number(0...2))
            let replicas = cluster.randomFiles(replicaCount).map {
                PlacementRule.File($0.site, number: 0)
            }
            var forms = [StoredForm(scheme: cluster.scheme, files: cluster.randomFiles(count))]
            if cluster.scheme != nil { forms.append(StoredForm(scheme: nil, files: replicas)) }
            let found = Tolerance(of: forms)
            #expect(found.disks == survivedFailures(of: forms, by: \.peer), "seed \(seed)")
            #expect(found.hosts == survivedFailures(of: forms, by: \.host), "seed \(seed)")
            #expect(found.zones == survivedFailures(of: forms, by: \.zone), "seed \(seed)")
        }
    }

    @Test func theSearchAndTheAllocatorReachTheBestOfAllPlacements() throws {
        for seed in Self.seeds {
            let cluster = try Cluster(seed: seed)
            let possible = cluster.possible
            let search = Topology(cluster.sites, in: .disk)
                .placements(of: cluster.scheme, for: PlacementDemand(cluster.redundancy))
            for current in possible {
                let tolerance = Tolerance(
                    zones: current.zones, hosts: current.hosts, peers: current.hosts, disks: .max)
                let expected = possible.filter { $0.covers(current) }.max()
                #expect(Survived(search.best(keeping: tolerance)) == expected, "seed \(seed)")
                #expect(Survived(search.best(upTo: tolerance)) == current, "seed \(seed)")
            }
            let disks = cluster.sites.enumerated().map { number, site in
                PeerCapacity(
                    peer: site.peer, capacityByteCount: (1 + number * Int(seed) % 7) << 30,
                    zone: site.zone, host: site.host, owner: site.owner)
            }
            let policy = try AllocationPolicy(cluster.redundancy)
            let request = AllocationRequest(
                upload: AllocateTests.upload, shardNumber: Int(seed), shardByteCount: 8 << 20,
                policy: policy, rulesVersion: AllocationRules.sharingHostsByTolerance)
            let chosen = try allocate(request, among: disks).chosen
            let sites = cluster.sites.filter { chosen.contains($0.peer) }
            #expect(
                Survived(Tolerance(of: sites, scheme: cluster.scheme)) == possible.max(),
                "seed \(seed)")
            let demand = UsableCapacity.Demand(policy, shardByteCount: 1, in: .disk, by: .tolerance)
            #expect(demand.bestTolerance(on: disks).map(Survived.init) == possible.max())
        }
    }

    @Test func movesEndAtAnUndominatedPlacementAndGiveUpNothing() throws {
        for seed in Self.seeds {
            var cluster = try Cluster(seed: seed)
            let possible = cluster.possible
            var files = cluster.randomFiles(cluster.fileCount)
            for _ in 0...cluster.fileCount {
                let before = Survived(Tolerance(of: files.map(\.site), scheme: cluster.scheme))
                let isDominated = possible.contains { $0 != before && $0.covers(before) }
                let rule = cluster.rule(files)
                let demand = PlacementDemand(cluster.redundancy)
                try #require(rule.isMisplaced(for: demand) == isDominated, "seed \(seed)")
                let step = rule.improvement { _ in cluster.sites }
                try #require((step != nil) == isDominated, "seed \(seed)")
                guard let step else { break }
                let target = try #require(cluster.sites.first { $0.peer == step.targets[0] })
                files.append(PlacementRule.File(target, number: step.number))
                let surplus = cluster.rule(files).surplusHolders(of: step.number)
                try #require(!surplus.isEmpty && !surplus.contains(target.peer), "seed \(seed)")
                files.removeAll { $0.site.peer == surplus[0] }
                let after = Survived(Tolerance(of: files.map(\.site), scheme: cluster.scheme))
                #expect(after.covers(before), "seed \(seed)")
            }
            #expect(cluster.rule(files).improvement { _ in cluster.sites } == nil, "seed \(seed)")
        }
    }

    @Test func aZoneThatCostsAServerIsOnlyAnAlternative() throws {
        let disks = try (0..<12).map { number in
            PeerCapacity(
                peer: try AllocateTests.peer(number), capacityByteCount: 1 << 40,
                zone: "z\(max(0, number / 2 - 3))", host: "h\(number / 2)")
        }
        let policy = try AllocationPolicy(.erasure(ErasureScheme(parsing: "4+2")))
        let demand = UsableCapacity.Demand(policy, shardByteCount: 1, in: .disk, by: .tolerance)
        #expect(demand.bestTolerance(on: disks).map(Survived.init) == Survived(hosts: 2, zones: 0))
        #expect(
            demand.zoneAlternative(on: disks).map(Survived.init) == Survived(hosts: 1, zones: 1))
    }
}
