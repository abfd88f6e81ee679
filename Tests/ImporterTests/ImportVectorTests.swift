import Foundation
import Importer
import Multiformats
import Testing
import VectorInputs

/// Every import vector: blocks, sizes and CIDs as Kubo and independent programs make them.
@Suite struct ImportVectorTests {
    @Test(.enabled(if: ExternalFixtures.areAvailable), arguments: ImportVector.external)
    func externalInputsGiveThePublishedBlocks(vector: ImportVector) throws {
        try check(vector)
    }

    @Test(arguments: ImportVector.generated)
    func everyVectorGivesTheBlocksOtherProgramsGave(vector: ImportVector) throws {
        try check(vector)
    }

    @Test(.enabled(if: wantsLargeVectors), arguments: ImportVector.large)
    func everyLargeVectorGivesTheRootOtherProgramsGave(vector: ImportVector) throws {
        try check(vector)
    }

    /// The upstream plan of the tree has its directories last, in the order of a Go map.
    @Test(arguments: ShardPlanVector.all.filter { $0.name != "cluster-tree-300KiB-upstream" })
    func blocksComeInTheOrderThatShardPlansCount(vector: ShardPlanVector) throws {
        let (result, _) = try importing(vector.input, vector.opts)
        #expect("\(result.root.cid)" == vector.root)
        if let order = vector.blockOrder {
            #expect(result.blocks.map { "\($0.cid)" } == order.map(\.cid))
            #expect(result.blocks.map(\.byteCount) == order.map(\.byteCount))
        }
        var start = 0
        for shard in vector.shards.prefix(vector.isMeasured ? 28 : .max) {
            let blocks = result.blocks[start..<start + shard.blockCount]
            #expect(blocks.first.map { "\($0.cid)" } == shard.firstBlock)
            #expect(blocks.last.map { "\($0.cid)" } == shard.lastBlock)
            #expect(blocks.reduce(0) { $0 + $1.byteCount } == shard.byteCount)
            start += shard.blockCount
        }
    }

    private func check(_ vector: ImportVector) throws {
        let (result, prefix) = try importing(
            vector.input, vector.opts, keepsContents: vector.expect.rootBlock != nil)
        let expect = vector.expect
        #expect("\(result.root.cid)" == expect.cid)
        if let tsize = expect.tsize { #expect(result.root.cumulativeByteCount == UInt64(tsize)) }
        #expect(result.entries.last == result.root)
        checkBlocks(result, vector)
        if let sizes = expect.leafSizes {
            // An empty file has no chunk, but the vectors count its empty leaf.
            #expect(result.chunkByteCounts == sizes.filter { $0 > 0 })
        }
        if let leaves = expect.leaves { #expect(result.leaves.map { "\($0)" } == leaves) }
        let cids = result.cidsByPath
        for (path, cid) in expect.paths ?? [] {
            let found = cids[prefix + path].map { "\($0)" }
            #expect(found == cid, "path \(String(decoding: path, as: UTF8.self))")
        }
        if let cidSet = expect.cidSet {
            let allowed = Set(cidSet)
            #expect(result.entries.allSatisfy { allowed.contains("\($0.cid)") })
        }
    }

    /// The figures of the vectors count what is inside identity CIDs too; nothing is stored for
    /// them here, so they are checked through the list of blocks.
    private func checkBlocks(_ result: ImportResult, _ vector: ImportVector) {
        let expect = vector.expect
        let isInlined = { (cid: String) in (try? CID(cid))?.isIdentity == true }
        let isAnyInlined = expect.blocks?.contains { isInlined($0.cid) } ?? false
        if let blocks = expect.blocks?.filter({ !isInlined($0.cid) }) {
            let found = result.blocks.map { "\($0.cid) \($0.byteCount)" }
            let wanted = blocks.map { "\($0.cid) \($0.byteCount)" }
            if Self.fullNodesFirst.contains(vector.name) {
                #expect(Set(found) == Set(wanted))
                #expect(found.last == wanted.last)
            } else {
                #expect(found == wanted)
            }
        }
        if !isAnyInlined {
            if let count = expect.blockCount { #expect(result.blocks.count == count) }
            if let count = expect.totalByteCount {
                #expect(result.blocks.reduce(0) { $0 + $1.byteCount } == count)
            }
            if let count = expect.rootByteCount {
                #expect(result.blocks.first { $0.cid == result.root.cid }?.byteCount == count)
            }
        }
        if let rootBlock = expect.rootBlock {
            let root = result.root.cid
            #expect((root.identityData ?? result.contents[root]) == rootBlock)
        }
    }

    /// The oracle behind these vectors emits a full node of a file after the leaf that follows.
    /// Boxo emits it before, as measured on ipfs-cluster (`cluster-file-50MiB-upstream`), and so
    /// do we; the blocks are the same.
    static let fullNodesFirst: Set = [
        "balanced-w2-leaves3", "balanced-w2-leaves5", "balanced-w2-leaves9", "balanced-w3-leaves8",
        "balanced-w3-leaves10",
    ]

    static let wantsLargeVectors =
        ProcessInfo.processInfo.environment["INGEST_LARGE_VECTORS"] != nil
}
