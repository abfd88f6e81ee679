import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardStorage
import Testing

struct PeerRequestTests {
    private static let shard = "bafyreicafgywbvlkawnnmrshbspt2vdnxzolzpktjqufprws3zhayugubu"
    private static let uploadPath = "/peer/uploads/00000000000000010000000000000002"

    /// All but the last two are what release 0.1.0 sends and expects.
    @Test func requestsKeepTheirEncoding() throws {
        let (cid, index) = (try CID(Self.shard), LogIndex(rawValue: 9))
        let upload = UploadID(high: 1, low: 2)
        let archive = ShardTransfer(
            upload: upload, number: 3, shard: cid, blockCount: 4, allocationVersion: 5,
            minimumIndex: index)
        let stream = ShardTransfer(
            upload: upload, number: 3, framing: .stream, allocationVersion: 5, attempt: 7,
            minimumIndex: index)
        let peer = try PeerID(publicKey: [UInt8](repeating: 1, count: 32))
        let cases: [(PeerRequest, String)] = [
            (.clusterInfo, "GET /peer/cluster"), (.state, "GET /peer/state"),
            (.appliedIndex, "GET /peer/applied"), (.signReceipt, "POST /peer/receipts"),
            (.block(cid, minimumIndex: index), "GET /peer/blocks/\(cid)?index=9"),
            (.forwarded(method: "HEAD", target: "/uploads/a?b"), "HEAD /peer/api/uploads/a?b"),
            (
                .store(archive),
                "PUT \(Self.uploadPath)/shards/3?shard=\(cid)&blocks=4&version=5&index=9"
            ),
            (.store(stream), "PUT \(Self.uploadPath)/streams/3?version=5&index=9&attempt=7"),
            (.read, "POST /peer/reads"), (.links(of: peer), "GET /peer/links/\(peer)"),
        ]
        for (request, line) in cases {
            #expect("\(request.method) \(request.target)" == line)
            #expect(try PeerRequest(method: request.method, target: request.target) == request)
        }
    }

    @Test(arguments: [
        ("streams/3?index=9", "version"), ("streams/-1?version=1&index=9", "number"),
        ("streams/3?version=1&index=9&attempt=x", "attempt"), ("shards/3?blocks=0", "blocks"),
        ("shards/3?blocks=1&shard=x", "shard"),
    ])
    func anInvalidParameterIsNamed(suffix: String, name: String) {
        #expect(throws: PeerRequestError.invalid(name)) {
            try PeerRequest(method: "PUT", target: "\(Self.uploadPath)/\(suffix)")
        }
    }

    @Test(arguments: ["", "?", "/peer", "/peer/reads", "/other/state", "/peer/state/1"])
    func otherPathsAreUnknown(target: String) {
        #expect(throws: PeerRequestError.unknown) { try PeerRequest(method: "GET", target: target) }
    }

    @Test func status500AloneDoesNotMeanCorruption() {
        #expect(PeerFailureKind(header: nil) == .other)
        #expect(PeerFailureKind(header: "other") == .other)
        #expect(PeerFailureKind(header: "corrupt") == .corrupt)
    }
}
