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
