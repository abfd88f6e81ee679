/// The erasure code that a request selects with `erasure=K+M` and `erasure-min`.
package struct ErasureParameters: Equatable, Sendable, CustomStringConvertible {
    package static let maximumFragmentCount = 32

    package let dataCount: Int
    package let parityCount: Int
    /// Fragments that each shard needs before the upload commits; `nil` for all of them.
    package let minimum: Int?

    /// - Parameter text: "K+M". A space is accepted too, because an unescaped plus decodes to one.
    package init(parsing text: String, minimum: Int? = nil) throws(ParameterError) {
        let parts = text.split(omittingEmptySubsequences: false) { $0 == "+" || $0 == " " }
        let counts = parts.compactMap { UInt8($0) }.map { Int($0) }
        guard parts.count == 2, counts.count == 2, counts[0] >= 2, counts[1] >= 1,
            counts[0] + counts[1] <= Self.maximumFragmentCount
        else {
            throw .invalid(
                name: "erasure", value: parts.joined(separator: "+"),
                expected: "K+M such as 4+2, with at least 2 data fragments, at least 1 parity "
                    + "fragment and at most \(Self.maximumFragmentCount) in total")
        }
        let (lowest, total) = (counts[0] + 1, counts[0] + counts[1])
        if let minimum, minimum < lowest || minimum > total {
            throw .invalid(
                name: "erasure-min", value: "\(minimum)",
                expected: "a number from \(lowest) (K+1) to \(total) (K+M)")
        }
        dataCount = counts[0]
        parityCount = counts[1]
        self.minimum = minimum
    }

    package var description: String { "\(dataCount)+\(parityCount)" }

    var queryItems: [QueryItem] {
        var items = [QueryItem(name: "erasure", value: description)]
        if let minimum { items.append(QueryItem(name: "erasure-min", value: "\(minimum)")) }
        return items
    }

    static func read(
        _ reader: inout ParameterReader, replication: ReplicationFactors
    ) throws(ParameterError) -> ErasureParameters? {
        let minimum = try reader.number("erasure-min", in: 1...maximumFragmentCount)
        guard let text = try reader.text("erasure") else {
            guard let minimum else { return nil }
            throw .unsupported(
                name: "erasure-min", value: "\(minimum)", advice: "it requires erasure=K+M")
        }
        guard replication == ReplicationFactors() else {
            throw .contradiction("erasure", "replication", advice: "specify only one of them")
        }
        return try ErasureParameters(parsing: text, minimum: minimum)
    }
}
