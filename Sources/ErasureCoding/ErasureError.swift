import ShardPlanner

package enum ErasureError: Error, Equatable, Sendable, CustomStringConvertible {
    case invalidScheme(dataCount: Int, parityCount: Int)
    case invalidFragments([Int], dataCount: Int, parityCount: Int)
    case corruptFragment(number: Int, reason: String)
    case invalidTrailer(reason: String)

    package var description: String {
        switch self {
        case .invalidScheme(let data, let parity):
            "invalid erasure scheme \(data)+\(parity): both numbers must be positive and total at "
                + "most \(FragmentLayout.maximumFragmentCount)"
        case .invalidFragments(let numbers, let data, let parity):
            "decoding \(data)+\(parity) requires \(data) distinct fragments numbered below "
                + "\(data + parity), got \(numbers)"
        case .corruptFragment(let number, let reason): "fragment \(number) is corrupt: \(reason)"
        case .invalidTrailer(let reason): "invalid fragment trailer: \(reason)"
        }
    }
}
