import Multiformats
import SeededRandom
import ShardPlanner
import Testing

@testable import PeerRuntime
@testable import StorageTestSupport

/// What whoever has a receipt alone can tell.
struct RootReceiptTests {
    private let peers = [PeerIdentity(), PeerIdentity(), PeerIdentity()]
    private let receipt: RootReceipt

    init() throws {
        let shards = try (0..<5).map { number in
            RootReceipt.Shard(
                cid: try StoreFixture.block("shard \(number)").cid, blockCount: number + 1,
                payloadByteCount: 1000, fileByteCount: 1234, holders: [number % 3, 2].uniqued())
        }
        var receipt = RootReceipt(
            root: try StoreFixture.block("root").cid,
            clusterDAG: try ListNode.root(of: shards.map(\.cid)), contentByteCount: 3500,
            logIndex: 71, peers: peers.map(\.peer), shards: shards)
        let message = Array(receipt.statement.utf8)
        receipt.signatures = try peers.map { try $0.sign(message, for: .rootReceipt) }
        self.receipt = receipt
    }

    @Test func whatIsSignedIsValid() throws {
        let read = try RootReceipt(parsing: receipt.text)
        #expect(read == receipt)
        try read.check()
    }

    @Test(arguments: ["photos", "a b%20@7", "Größe\nshard"])
    func theSignaturesCoverTheVersion(name: String) throws {
        var named = receipt
        named.version = RootReceipt.Version(dataset: name, number: 7)
        #expect(throws: RootReceiptError.badSignature(receipt.peers[0])) { try named.check() }
        let message = Array(named.statement.utf8)
        named.signatures = try peers.map { try $0.sign(message, for: .rootReceipt) }
        #expect(try RootReceipt(parsing: named.text) == named)
        try named.check()
        #expect(named.format == 3 && receipt.format == 1)
    }

    @Test func noChangedByteIsAccepted() {
        var random = SeededGenerator(seed: 1)
        let text = Array(receipt.text.utf8)
        for _ in 0..<1000 {
            var changed = text
            let index = text.indices.randomElement(using: &random) ?? 0
            changed[index] = UInt8.random(in: 0...255, using: &random)
            guard changed != text else { continue }
            #expect(throws: RootReceiptError.self, "byte \(index) is \(changed[index])") {
                try RootReceipt(parsing: String(decoding: changed, as: UTF8.self)).check()
            }
        }
    }

    @Test func everyPeerMustHaveSigned() throws {
        var other = receipt
        other.signatures.removeLast()
        #expect(throws: RootReceiptError.unsigned) { try other.check() }
        other.signatures.append(receipt.signatures[0])
        #expect(throws: RootReceiptError.badSignature(receipt.peers[2])) { try other.check() }
    }

    @Test func otherShardsAreNotThoseOfTheRoot() throws {
        var other = receipt
        other.shards.removeLast()
        let message = Array(other.statement.utf8)
        other.signatures = try peers.map { try $0.sign(message, for: .rootReceipt) }
        #expect(throws: RootReceiptError.otherShards) { try other.check() }
    }
}

extension [Int] {
    fileprivate func uniqued() -> [Int] { Set(self).sorted() }
}
