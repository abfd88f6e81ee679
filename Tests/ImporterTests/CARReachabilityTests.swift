import Multiformats
import Spill
import Testing

@testable import Importer

struct CARReachabilityTests {
    @Test(arguments: [false, true], [false, true])
    func unreachableBlocksAreDetectedInAnyOrder(hasExtra: Bool, isRootFirst: Bool) throws {
        var blocks = TestBlocks()
        let link = blocks.add(.symlink("target"))
        let root = blocks.add(.directory([("a", link), ("b", link)]))
        if hasExtra { _ = blocks.add(.directory([("extra", link)])) }
        var car = try CARImport(roots: [root], scratch: MemoryScratch(), seed: 0)
        for cid in isRootFirst ? Array(blocks.order.reversed()) : blocks.order {
            _ = try blocks.load(cid).withUnsafeBytes { try car.add(cid, $0) }
        }
        _ = try car.finish()
        #expect(car.hasUnreachableBlocks == hasExtra)
    }

    @Test func skippedRawBlocksAreReachedAfterTheSearch() throws {
        let hasher = try BlockHasher(.sha2_256)
        let leaves = try (0..<3).map { try hasher.cid(version: .v1, codec: .raw, [UInt8($0)]) }
        let (sent, linkedTwice, omitted) = (leaves[0], leaves[1], leaves[2])
        var blocks = TestBlocks()
        let inner = blocks.add(.directory([("a", sent), ("b", linkedTwice), ("c", omitted)]))
        let root = blocks.add(.directory([("d", inner), ("e", linkedTwice)]))
        var car = try CARImport(roots: [root], scratch: MemoryScratch(), seed: 0)
        _ = try blocks.load(root).withUnsafeBytes { try car.add(root, $0) }
        _ = try [UInt8(0)].withUnsafeBytes { try car.add(sent, $0) }

        #expect(try car.nextMissingBlock() == inner)
        let skipped = try blocks.load(inner).withUnsafeBytes {
            try car.descend(into: inner, $0, skippingRawBlocks: true)
        }
        #expect(skipped == leaves)
        #expect(try car.nextMissingBlock() == linkedTwice)
        #expect(try car.nextMissingBlock() == nil)
        #expect(try skipped.map { try car.isMissing(skipped: $0) } == [false, false, true])
        _ = try car.finish()
        #expect(!car.hasUnreachableBlocks)
    }

    @Test(arguments: [false, true])
    func onlyTheDeferredLinksThatAreSuppliedNeedBlocks(suppliesLeaf: Bool) throws {
        var blocks = TestBlocks()
        let leaf = blocks.add(.symlink("target"))
        let inner = blocks.add(.directory([("a", leaf)]))
        let root = blocks.add(.directory([("d", inner)]))
        var car = try CARImport(roots: [root], scratch: MemoryScratch(), seed: 0)
        car.defersLinks = true
        for cid in [inner, root] {
            _ = try blocks.load(cid).withUnsafeBytes { try car.add(cid, $0) }
        }
        try car.addLinks([inner], of: root)
        if suppliesLeaf { try car.addLinks([leaf], of: inner) }
        #expect(car.mayMissBlocks == suppliesLeaf)
        #expect(try car.nextMissingBlock() == (suppliesLeaf ? leaf : nil))
        #expect(!car.hasUnreachedBlocks)
    }
}
