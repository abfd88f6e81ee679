import Multiformats
import SeededRandom
import Testing

@testable import ClusterCore

@Suite struct LayerPolicyTests {
    @Test(arguments: [0, 4, 16])
    func mergesKeepLayersAndWritesLogarithmic(largestExponent: Int) {
        var random = SeededGenerator(seed: UInt64(largestExponent))
        var (sizes, total, written) = ([Int](), 0, 0)
        for _ in 0..<2000 {
            sizes.append(1 << Int.random(in: 0...largestExponent, using: &random))
            total += sizes[sizes.count - 1]
            while let group = MergeMachine.groups(ofSizes: sizes).last {
                let merged = sizes[group].reduce(0, +)
                sizes.replaceSubrange(group, with: [merged])
                written += merged
            }
            let tierCount = (Int.bitWidth - total.leadingZeroBitCount + 1) / 2
            #expect(sizes.count <= 3 * tierCount)
            #expect(written <= 2 * total * tierCount)
        }
    }

    @Test func smallVersionsNeverRewriteALargeBase() {
        #expect(MergeMachine.groups(ofSizes: [20_000, 5, 5, 5]).isEmpty)
        #expect(MergeMachine.groups(ofSizes: [20_000, 5, 5, 5, 5]) == [1..<5])
    }

    @Test func aDeletedVersionFreesWhatItsNeighborsLack() throws {
        let root = try StackedDataset.file("a").cid
        // The second version adds 30 bytes, and the third replaces 10.
        let sizes = [(100, 100), (130, 130), (140, 130)].map {
            GarbageEstimates.Size(
                root: root, storedByteCount: $0, liveByteCount: $1, blockCount: 1, shardCount: 1)
        }
        let freed = sizes.indices.map { deleted in
            GarbageEstimates.exclusiveByteCount(
                of: [sizes[deleted]],
                among: sizes.indices.filter { $0 != deleted }.map { sizes[$0] })
        }
        #expect(freed == [0, 10, 10])
    }
}
