import SeededRandom

/// How a cluster with default settings grows from one disk, and when.
struct GrowthPlan {
    /// Stands in for the hour of `timers.settle`.
    static let settlingPeriod = Duration.seconds(12)

    /// The disks of each server at the end. Those with twelve fragments are few, because trying
    /// their failures is slow.
    private static let shapes = [
        [2], [3], [4], [8], [12], [1, 1], [1, 1, 1], [1, 1, 1, 1], [1, 1, 1, 1, 1, 1], [2, 2],
        [3, 3], [4, 1], [4, 4], [5, 5], [8, 3], [2, 2, 2], [3, 2, 2], [3, 3, 3], [4, 2, 1],
        [4, 4, 4], [2, 2, 1, 1],
    ]

    struct Server {
        let startTime: Int
        /// When each disk is added; 0 for those that it starts with.
        let diskTimes: [Int]
    }

    let servers: [Server]
    /// The cluster runs at version 9 until the scenario's upgrade.
    let startsAtVersion9: Bool
    /// That of a typical disk. In half of the runs, the data fills it.
    private let capacityBlockCount: Int

    init(using random: inout SeededGenerator) {
        func draw(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &random) }
        let shape = Self.shapes[draw(0...Self.shapes.count - 1)]
        // In some runs, the first server gets its other disks in two batches.
        let firstBatch = draw(20_000...35_000)
        let batches = [firstBatch, firstBatch + (draw(0...2) == 0 ? draw(5000...25_000) : 0)]
        let first = Server(
            startTime: 0, diskTimes: [0] + (1..<shape[0]).map { _ in batches[draw(0...1)] })
        servers =
            [first]
            + shape.dropFirst().map { diskCount in
                let start = draw(shape[0] == 1 ? 20_000...50_000 : 35_000...60_000)
                let later = draw(0...2) == 0 ? start + draw(5000...20_000) : 0
                return Server(
                    startTime: start, diskTimes: [0] + Array(repeating: later, count: diskCount - 1)
                )
            }
        startsAtVersion9 = draw(0...3) == 0
        capacityBlockCount = draw(0...1) == 0 ? draw(20...50) : 300
    }

    /// Disks differ, and a few are so small that the choice ignores them.
    func capacityByteCount(using random: inout SeededGenerator) -> Int {
        let isSmall = Int.random(in: 0..<16, using: &random) == 0
        let percent = isSmall ? 12 : Int.random(in: 60...140, using: &random)
        return capacityBlockCount * Block.fullByteCount * percent / 100
    }
}
