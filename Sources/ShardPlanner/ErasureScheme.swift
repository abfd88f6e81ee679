/// A Reed-Solomon code: any `dataCount` of its `fragmentCount` fragments restore a shard.
package struct ErasureScheme: Hashable, Sendable, CustomStringConvertible {
    /// Smaller shard files are replicated, because their fragments would be mostly overhead.
    package static let smallestShardByteCount = 64 << 10

    // Bytes, because every shard record has space for a scheme.
    private var data: UInt8
    private let parity: UInt8

    package init(dataCount: Int, parityCount: Int) throws(AllocationPolicyError) {
        guard dataCount >= 2, FragmentLayout.isValid(dataCount: dataCount, parityCount: parityCount)
        else { throw .erasureScheme("\(dataCount)+\(parityCount)") }
        data = UInt8(dataCount)
        parity = UInt8(parityCount)
    }

    /// For the codes that the program itself names.
    init(valid dataCount: UInt8, _ parityCount: UInt8) {
        data = dataCount
        parity = parityCount
    }

    /// Parses "4+2", or "4 2", which is how an unescaped plus in a URL query is decoded.
    package init(parsing text: String) throws(AllocationPolicyError) {
        let parts = text.split(omittingEmptySubsequences: false) { $0 == "+" || $0 == " " }
        guard parts.count == 2, let data = Int(parts[0]), let parity = Int(parts[1]) else {
            throw .erasureScheme(text)
        }
        try self.init(dataCount: data, parityCount: parity)
    }

    package var dataCount: Int { Int(data) }
    package var parityCount: Int { Int(parity) }
    package var fragmentCount: Int { dataCount + parityCount }

    /// The code with one data fragment less; `nil` if that would be replication.
    var narrower: ErasureScheme? {
        var scheme = self
        scheme.data -= 1
        return scheme.data >= 2 ? scheme : nil
    }

    package var description: String { "\(data)+\(parity)" }

    /// The number of replicas that tolerates as many losses as this many distinct fragments.
    package func strength(fragments: Int) -> Int { max(0, fragments - dataCount + 1) }

    /// The length of each fragment file in the largest format, which reservations must cover.
    package func largestFragmentByteCount(shardByteCount: Int) -> Int {
        FragmentCode(self, format: .sha256Cells).layout(shardByteCount: shardByteCount)
            .fileByteCount
    }
}
