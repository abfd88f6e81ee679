import Multiformats
import PeerRuntime
import ShardStorage

extension FuzzTarget {
    /// A request line that parses must survive a round trip.
    static func peerRequest(_ bytes: [UInt8]) {
        let words = bytes.split(separator: 0x20, maxSplits: 1).map {
            String(decoding: $0, as: UTF8.self)
        }
        guard words.count == 2, let request = try? PeerRequest(method: words[0], target: words[1])
        else { return }
        let again = try? PeerRequest(method: request.method, target: request.target)
        precondition(again == request, "\(request) changes in a round trip")
    }

    /// Intake re-encodes each section head and receives it in arbitrary pieces, so a valid head must
    /// be canonical and each of its prefixes must count as incomplete.
    static func sectionHead(_ bytes: [UInt8]) {
        func parse(_ count: Int) throws -> ShardSectionHead? {
            try bytes.prefix(count).withUnsafeBytes { try ShardSectionHead.parse($0, offset: 0) }
        }
        guard let head = try? parse(bytes.count) else { return }
        var encoded: [UInt8] = []
        CARWriter.appendSectionHead(head.cid, blockByteCount: head.blockByteCount, to: &encoded)
        precondition(encoded[...] == bytes.prefix(head.byteCount), "a head has two encodings")
        for count in 0..<head.byteCount {
            guard case .success(.none) = Result(catching: { try parse(count) }) else {
                preconditionFailure("the first \(count) bytes of a head are not incomplete")
            }
        }
    }
}
