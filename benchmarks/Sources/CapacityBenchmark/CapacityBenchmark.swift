import CapacityOracle
import Glibc

/// Compares the allocator with the capacity oracle, and times its decisions.
///
/// Usage: CapacityBenchmark [FIRST-LAST], for these seeds. Exits with 1 if a target is missed.
@main
enum CapacityBenchmark {
    static func main() throws {
        let text = CommandLine.arguments.dropFirst().first ?? "1-1000"
        let bounds = text.split(separator: "-").compactMap { UInt64($0) }
        guard bounds.count == 2, bounds[0] <= bounds[1] else {
            print("usage: CapacityBenchmark [FIRST-LAST]")
            exit(2)
        }
        let results = [try timeDecisions(), try compareWithOracle(seeds: bounds[0]...bounds[1])]
        exit(results.allSatisfy(\.self) ? 0 : 1)
    }

    private static func compareWithOracle(seeds: ClosedRange<UInt64>) throws -> Bool {
        var reached: [Double] = []
        var withoutShares: [Double] = []
        var errors: [Double] = []
        var missCount = 0
        for seed in seeds {
            let cluster = try ModelCluster(seed: seed)
            let (stored, weakerCount) = cluster.fill(withShares: true, comparingEvery: 4)
            let (possible, reported) = (
                Double(cluster.possibleShardCount), cluster.reportedShardCount
            )
            let error = abs(reported / Double(stored) - 1)
            errors.append(error)
            if possible > 0 {
                reached.append(Double(stored) / possible)
                withoutShares.append(Double(cluster.fill(withShares: false).shardCount) / possible)
            }
            guard Double(stored) < 0.95 * possible || error > 0.03 || weakerCount > 0 else {
                continue
            }
            missCount += 1
            print(
                "seed \(seed): \(stored) stored, \(weakerCount) weaker, \(Int(possible)) possible, \(Int(reported)) reported; \(cluster)"
            )
        }
        report("stored / possible", reached.sorted())
        report("stored / possible, without shares", withoutShares.sorted())
        report("error of the reported capacity", errors.sorted(by: >))
        print("\(missCount) seeds miss a target")
        return missCount == 0
    }

    private static func timeDecisions() throws -> Bool {
        var ratios: [Double] = []
        for (title, factor) in [("equal servers", 1), ("two servers ten times as large", 10)] {
            let servers = (0..<40).map {
                [Int](repeating: 150_000 * ($0 < 2 ? factor : 1), count: 12)
            }
            let empty = try ModelCluster(servers: servers, "8+4")
            let rounds = (0..<5).map { _ in
                [true, false].map { microseconds(perDecisionOn: empty, withShares: $0) }
            }
            let median = rounds.sorted { $0[0] / $0[1] < $1[0] / $1[1] }[2]
            ratios.append(median[0] / median[1])
            print(
                "480 disks, \(title): \(Int(median[0])) µs per decision, \(Int(median[1])) without shares"
            )
        }
        return ratios.allSatisfy { $0 <= 2 }
    }

    private static func microseconds(perDecisionOn empty: ModelCluster, withShares: Bool) -> Double
    {
        var cluster = empty
        let duration = ContinuousClock().measure {
            for number in 0..<200 {
                cluster.store(on: cluster.choice(number, withShares: withShares) ?? [])
            }
        }
        return duration / .microseconds(200)
    }

    private static func report(_ title: String, _ worstFirst: [Double]) {
        guard let worst = worstFirst.first else { return }
        let figures = [worst, worstFirst[worstFirst.count / 2]].map { ($0 * 1000).rounded() / 1000 }
        print("\(title): worst \(figures[0]), median \(figures[1]) of \(worstFirst.count)")
    }
}
