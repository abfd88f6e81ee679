import Multiformats

/// How a fragment file protects its cells (RFC 0021). The raw value is stored in the file.
package enum FragmentFormat: UInt8, CaseIterable, Sendable {
    case sha256Cells = 1
    case xxh3Cells = 2

    /// The multihash code `xxh3-128`. `BlockVerifier` refuses it, because collisions can be crafted.
    package static let checksumFunction = HashFunction(rawValue: 0xb3e4)
    private static let checksumByteCount = 16

    var cellCIDByteCount: Int {
        switch self {
        case .sha256Cells: FragmentLayout.cidByteCount
        case .xxh3Cells: 6 + Self.checksumByteCount
        }
    }

    var cellDigestByteCount: Int {
        switch self {
        case .sha256Cells: 32
        case .xxh3Cells: Self.checksumByteCount
        }
    }
}

/// Identifies one coding of a shard. Equal codes give equal fragment files.
package struct FragmentCode: Hashable, Sendable, CustomStringConvertible {
    package let scheme: ErasureScheme
    package let format: FragmentFormat

    package init(_ scheme: ErasureScheme, format: FragmentFormat) {
        self.scheme = scheme
        self.format = format
    }

    package var description: String { "\(scheme) in format \(format.rawValue)" }

    package func layout(shardByteCount: Int) -> FragmentLayout {
        FragmentLayout(
            dataCount: scheme.dataCount, parityCount: scheme.parityCount,
            shardByteCount: shardByteCount, format: format)
    }
}

extension CID {
    /// Whether this is the checksum of a cell. It detects corruption, but identifies no content.
    package var isCellChecksum: Bool { hashFunction == FragmentFormat.checksumFunction }
}
