import IngestAPI
import ShardPlanner

extension FuzzTarget {
    /// The input is both the query of a listing and the body of a pin request.
    static func pinningRequest(_ bytes: [UInt8]) {
        let (text, now) = (String(decoding: bytes, as: UTF8.self), WallTime(seconds: 1_700_000_000))
        if let filter = try? PinningFilter(parsing: QueryString.parse(text)) {
            precondition(!filter.states.isEmpty && (1...1000).contains(filter.limit))
        }
        guard let pin = try? JSONBody.decode(PinningRequest.self, from: bytes).parameters(now: now)
        else { return }
        precondition((try? PinParameters(parsing: pin.queryItems, now: now)) == pin)
    }

    static func rootReceipt(_ bytes: [UInt8]) {
        guard let receipt = try? RootReceipt(parsing: String(decoding: bytes, as: UTF8.self)) else {
            return
        }
        precondition(receipt.shards.allSatisfy { $0.strength(on: []) == 0 })
        precondition((try? receipt.check()) == nil, "the corpus has no valid signature")
    }
}
