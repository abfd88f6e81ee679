import HTTPTypes
import IngestAPI
import Multiformats
import Pinset
import Spill
import Testing

@testable import IPFSServer
@testable import IngestServer
@testable import UploadService
@testable import ingestd

@Suite(.serialized) struct LayeredAddTests {
    private let first = TestTree()
    private let second = TestTree().setting("d3", "f7", to: "changed")
    private let onBase = "format=car&name=set&base=set"

    private func run(_ body: (InProcessAPI, Team) async throws -> Void) async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api)
            _ = try await team.store(first.archive(), "format=car&name=set")
            try await body(api, team)
        }
    }

    private func keys(_ cids: [CID]) -> [UInt8] { cids.flatMap { $0.bytes.suffix(32) } }

    @Test(arguments: [true, false])
    func aSmallChangeAddsALayerWithOnlyItsBlocks(isPartial: Bool) async throws {
        try await run { api, team in
            let archive = try isPartial ? second.archive(omitting: first) : second.archive()
            let output = try await team.upload(archive, onBase).json(AddedOutput.self)
            let new = try second.blocks(missingIn: [first]).reduce(0) { $0 + $1.bytes.count }
            let all = try second.blocks().reduce(0) { $0 + $1.bytes.count }
            #expect(output.storedBytes == UInt64(new) && output.reusedBytes == UInt64(all - new))
            #expect(try await api.layerBlockCounts(of: second.root()) == [1112, 3])
            try await api.expectContent(second)
        }
    }

    @Test func aFormAddsALayer() async throws {
        try await run { api, team in
            let parts = second.folders.sorted { $0.key < $1.key }.flatMap { folder, files in
                files.map { name, text in
                    "--b\r\nContent-Disposition: form-data; name=\"file\"; "
                        + "filename=\"t/\(folder)/\(name)\"\r\n\r\n\(text)\r\n"
                }
            }
            let reply = try await team.send(
                .post, "/add?name=set&base=set&cid-version=1&raw-leaves=true",
                headers: [.contentType: "multipart/form-data; boundary=b"],
                bytes: Array((parts.joined() + "--b--\r\n").utf8))
            #expect(try reply.json(AddedOutput.self).cid == second.root().description)
            #expect(try await api.layerBlockCounts(of: second.root()) == [1112, 3])
        }
    }

    @Test func aVersionThatKeepsLittleOfAStackIsFlat() async throws {
        try await run { api, team in
            _ = try await team.store(second.archive(omitting: first), onBase)
            var small = second
            small.folders = second.folders.filter { ["d2", "d3"].contains($0.key) }
            _ = try await team.store(small.archive(omitting: second), onBase)
            #expect(try await api.layerBlockCounts(of: small.root()).isEmpty)
            let listed = try await team.send(.get, "/bases/set/blocks").body
            #expect(try listed.count == 32 * small.blocks().count)
            try await api.expectContent(small)
        }
    }

    @Test func aVersionOfAnotherDatasetIsFlat() async throws {
        try await run { api, team in
            _ = try await team.store(second.archive(omitting: first), "format=car&name=b&base=set")
            #expect(try await api.layerBlockCounts(of: second.root()).isEmpty)
            try await api.expectContent(second)
        }
    }

    /// One leaf is in two omitted folders, one also in a new folder, and one is sent as well.
    @Test func aFlatVersionCountsEachLeafOfItsBaseOnce() async throws {
        try await run { api, team in
            let base = first.setting("d1", "a", to: "twin").setting("d2", "a", to: "twin")
                .setting("d4", "a", to: "shared").setting("d5", "a", to: "sent")
            _ = try await team.store(base.archive(), "format=car&name=other")
            let next = base.setting("new", "a", to: "shared")
            let sent = (cid: try TestTree.file("sent"), bytes: Array("sent".utf8))
            let new = try next.blocks(missingIn: [base])
            let archive = CARWriter.archive(roots: [try next.root()], blocks: new + [sent])
            let output = try await team.upload(archive, "format=car&name=b&base=other")
                .json(AddedOutput.self)
            let sizes = try Dictionary(next.blocks().map { ($0.cid, $0.bytes.count) }) { $1 }
            let stored = new.reduce(0) { $0 + $1.bytes.count }
            #expect(output.reusedBytes == UInt64(sizes.values.reduce(0, +) - stored))
            #expect(try await team.send(.get, "/bases/b/blocks").body.count == 32 * sizes.count)
            try await api.expectContent(next)
        }
    }

    @Test func aVersionWithAnUnreachableBlockIsFlat() async throws {
        try await run { api, team in
            let extra = (cid: try TestTree.file("extra"), bytes: Array("extra".utf8))
            let archive = CARWriter.archive(
                roots: [try second.root()], blocks: try second.blocks(missingIn: [first]) + [extra])
            _ = try await team.store(archive, onBase)
            #expect(try await api.layerBlockCounts(of: second.root()).isEmpty)
            try await api.expectContent(second)
        }
    }

    @Test func aBlockThatIsNeitherSentNorInTheBaseIsRefused() async throws {
        try await run { _, team in
            let nodes = try second.blocks(missingIn: [first]).filter { $0.cid.codec == .dagPB }
            let archive = CARWriter.archive(roots: [try second.root()], blocks: nodes)
            let reply = try await team.upload(archive, onBase)
            #expect(reply.status == 409 && reply.text.contains("base-block-missing"))
        }
    }

    /// A walk counts the repeated file of the subtree once, and its link counts it twice.
    @Test func aDeadSubtreeIsCheckedBlockByBlock() async throws {
        try await run { api, team in
            let twins = first.setting("twins", "a", to: "twin").setting("twins", "b", to: "twin")
            _ = try await team.store(twins.archive(omitting: first), onBase)
            _ = try await team.store(second.archive(omitting: first), onBase)
            var revived = second
            revived.folders["twins"] = twins.folders["twins"]
            let output = try await team.upload(revived.archive(omitting: second, twins), onBase)
                .json(AddedOutput.self)
            let below = try revived.blocks().dropLast().reduce(0) { $0 + $1.bytes.count }
            #expect(output.reusedBytes == UInt64(below))
            #expect(try await api.layerBlockCounts(of: revived.root()) == [1112, 3, 3, 1])
            try await api.expectContent(revived)
        }
    }

    @Test func aResumableUploadOutlivesItsBase() async throws {
        try await run { api, team in
            _ = try await team.store(second.archive(omitting: first), onBase)
            let third = second.setting("d5", "new", to: "third")
            let path = try await team.open(onBase)
            for tree in [first, second] { try await api.purge(tree.root()) }
            let reply = try await team.append(
                third.archive(omitting: second), to: path, isLast: true)
            #expect(try reply.json(AddedOutput.self).cid == third.root().description)
            try await api.expectContent(third)
        }
    }

    @Test func aFetchFollowsNewAndDeadNodesOnly() async throws {
        try await run { api, team in
            _ = try await team.store(second.archive(omitting: first), onBase)
            let third = first.setting("d5", "new", to: "third")
            let blocks = Dictionary(uniqueKeysWithValues: try third.blocks())
            let base = try await api.daemon.api.service.maker.bases.open(
                .reference(second.root().description, owner: nil), token: nil)
            let walk = FetchWalk(
                root: try third.root(), scratch: MemoryScratch(),
                base: try BaseSubtrees(base, scratch: MemoryScratch()))
            var fetched: Set<CID> = []
            while let cid = try await walk.next() {
                fetched.insert(cid)
                try await walk.descend(into: cid, #require(blocks[cid]))
            }
            // The replaced file is a dead leaf, which has nothing below it that could be gone.
            let expected = try Set(third.blocks(missingIn: [second]).map(\.cid))
                .subtracting([TestTree.file("d3/f7")])
            #expect(fetched == expected)
        }
    }

    @Test func theListOfAStackHasItsReachableKeysInOrder() async throws {
        try await run { _, team in
            _ = try await team.store(second.archive(omitting: first), onBase)
            let sorted = try second.blocks().map(\.cid).sorted {
                $0.multihashKey32 < $1.multihashKey32
            }
            #expect(try await team.send(.get, "/bases/set/blocks").body == keys(sorted))
        }
    }

    @Test func aLookupSearchesEveryLayer() async throws {
        try await run { _, team in
            _ = try await team.store(second.archive(omitting: first), onBase)
            let cids = try ["d0/f0", "absent", "changed"].map(TestTree.file) + [second.root()]
            let reply = try await team.send(.post, "/bases/set/lookup", bytes: keys(cids))
            #expect(reply.body == [1, 0, 1, 1])
        }
    }

    @Test(arguments: [31, 32 * (BaseDocument.lookupLimit + 1)])
    func aMalformedLookupIsRefused(byteCount: Int) async throws {
        try await run { _, team in
            let body = [UInt8](repeating: 0, count: byteCount)
            let reply = try await team.send(.post, "/bases/set/lookup", bytes: body)
            #expect(reply.status == 400 && reply.text.contains("keys of 32 bytes"))
        }
    }
}

extension InProcessAPI {
    /// Oldest first; empty for a flat layout.
    func layerBlockCounts(of root: CID) async throws -> [Int] {
        try #require(
            try await daemon.peer.driver.read { state in
                state.root(root)?.layout.layers.compactMap { state.layer($0)?.blockCount }
            })
    }

    /// Removes a root without a period in which it can be restored.
    func purge(_ root: CID) async throws {
        let reply = try await send(.delete, "/pins/\(root)?keep-for=none&all=true")
        try #require(reply.status < 300, "\(reply.text)")
    }

    func expectContent(_ tree: TestTree) async throws {
        let archive = try await send(.get, "/ipfs/\(tree.root())?format=car").body
        var (reader, found) = (CARReader(), [CID: [UInt8]]())
        for case .section(let section) in try archive.withUnsafeBytes({ try reader.feed($0) }) {
            found[section.cid] = section.block
        }
        let isEqual = try found == Dictionary(uniqueKeysWithValues: tree.blocks())
        #expect(isEqual)
    }
}
