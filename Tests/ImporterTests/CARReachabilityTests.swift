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
}
