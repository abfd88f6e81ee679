import Glibc
import Pinset
import PosixIO
import ShardPlanner

/// How long placement and the commands of the pinset take, in memory and without saving.
///
///     PinsetBenchmark                        commands with 1,000 peers and 100,000 shards
///     PinsetBenchmark growth                 up to 10,000 peers and 1,000,000 shards
///     PinsetBenchmark growth PEERS SHARDS    one line of that table
///     PinsetBenchmark catalog                lookups among 100 and 100,000 versions
///     PinsetBenchmark scale DIR [SHARDS]     8+4 on 480 disks, by default 1 PiB, loaded from SQLite
///     PinsetBenchmark recovery DIR SHARDS    a recovery of that cluster from its surveys
///     PinsetBenchmark scans                  background searches among 100,000 misplaced shards
///
/// Prints a Markdown table. The work is the same in every run; times are processor times of the one
/// thread.
@main
enum PinsetBenchmark {
    static func main() throws {
        let arguments = CommandLine.arguments.dropFirst()
        let numbers = arguments.dropFirst().compactMap { Int($0) }
        switch (arguments.first, arguments.count) {
        case (nil, _): try CommandTimes().run()
        case ("catalog", 1): try CatalogLookups.run()
        case ("scans", 1): exit(try Scans.run(shardCount: 100_000) ? 0 : 1)
        case ("growth", 1): try Growth.run()
        case ("growth", 3) where numbers.count == 2 && numbers[0] >= 3 && numbers[1] >= 1:
            try Growth.run([(peers: numbers[0], shards: numbers[1])])
        case ("scale", 2):
            try Scale.run(shardCount: Scale.pebibyteShardCount, directory: arguments[2])
        case ("scale", 3) where Int(arguments[3]) ?? 0 >= 1:
            try Scale.run(shardCount: numbers[numbers.count - 1], directory: arguments[2])
        case ("recovery", 3) where Int(arguments[3]) ?? 0 >= 1:
            try Recovery.run(shardCount: numbers[numbers.count - 1], directory: arguments[2])
        default:
            print(
                "usage: PinsetBenchmark [catalog | growth [PEERS SHARDS] | scale DIR [SHARDS] | "
                    + "recovery DIR SHARDS | scans]")
            exit(2)
        }
    }
}
