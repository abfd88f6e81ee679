import CZlib

package enum ChecksumAlgorithm: String, CaseIterable, Sendable {
    case crc32 = "CRC32"
    case crc32c = "CRC32C"
    case crc64nvme = "CRC64NVME"
    case sha1 = "SHA1"
    case sha256 = "SHA256"

    package init(named name: String) throws(S3Error) {
        guard let algorithm = Self(rawValue: name.uppercased()) else {
            throw S3Error(
                .notImplemented,
                "the checksum algorithm '\(name.prefix(40))' is not supported; use one of "
                    + Self.allCases.map(\.rawValue).joined(separator: ", "))
        }
        self = algorithm
    }

    package var headerName: String { "x-amz-checksum-" + rawValue.lowercased() }
    package var elementName: String { "Checksum" + rawValue }

    var crc: ReflectedCRC? {
        switch self {
        case .crc32: .crc32
        case .crc32c: .crc32c
        case .crc64nvme: .crc64nvme
        case .sha1, .sha256: nil
        }
    }

    fileprivate func bytes(ofCRC value: UInt64) -> [UInt8] {
        withUnsafeBytes(of: value.bigEndian) { Array($0.suffix(self == .crc64nvme ? 8 : 4)) }
    }
}

/// How the checksum of a multipart object follows from its parts.
package enum ChecksumType: String, Sendable {
    /// The checksum of the parts' checksums, followed by `-` and their number.
    case composite = "COMPOSITE"
    case fullObject = "FULL_OBJECT"
}

/// A checksum as it appears in headers and documents.
package struct Checksum: Equatable, Sendable {
    package let algorithm: ChecksumAlgorithm
    package let text: String

    package init(_ algorithm: ChecksumAlgorithm, text: String) {
        self.algorithm = algorithm
        self.text = text
    }

    /// The checksum in a request's headers, if any.
    package init?(in head: RequestHead) throws(S3Error) {
        let given = ChecksumAlgorithm.allCases.compactMap { algorithm in
            head[algorithm.headerName].map { Checksum(algorithm, text: $0) }
        }
        guard given.count <= 1 else {
            throw S3Error(.invalidRequest, "a request can have only one x-amz-checksum- header")
        }
        guard let first = given.first else { return nil }
        self = first
    }

    /// The checksum of a multipart object.
    init(
        _ algorithm: ChecksumAlgorithm, _ type: ChecksumType,
        ofParts parts: [(digest: [UInt8], byteCount: Int)]
    ) {
        self.algorithm = algorithm
        if type == .fullObject, let crc = algorithm.crc {
            let value = parts.reduce(UInt64(0)) { sum, part in
                let next = part.digest.reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
                return crc.combine(sum, next, secondByteCount: part.byteCount)
            }
            text = Base64.text(algorithm.bytes(ofCRC: value))
        } else {
            var hasher = ChecksumHasher(algorithm)
            parts.flatMap(\.digest).withUnsafeBytes { hasher.update($0) }
            text = "\(hasher.finish().text)-\(parts.count)"
        }
    }

    package var type: ChecksumType { text.contains("-") ? .composite : .fullObject }
}

struct ChecksumHasher {
    let algorithm: ChecksumAlgorithm
    private let digest: Digest?
    private var crc: UInt64 = 0

    init(_ algorithm: ChecksumAlgorithm) {
        self.algorithm = algorithm
        digest = algorithm == .sha1 ? Digest(.sha1) : algorithm == .sha256 ? Digest(.sha256) : nil
    }

    mutating func update(_ bytes: UnsafeRawBufferPointer) {
        // zlib takes a null pointer as a request to start again.
        guard !bytes.isEmpty else { return }
        if algorithm == .crc32 {
            let start = bytes.baseAddress?.assumingMemoryBound(to: UInt8.self)
            crc = UInt64(crc32_z(uLong(crc), start, bytes.count))
        } else if let function = algorithm.crc {
            crc = function.extend(crc, by: bytes)
        }
        digest?.update(bytes)
    }

    func finish() -> Checksum {
        Checksum(algorithm, text: Base64.text(digest?.finish() ?? algorithm.bytes(ofCRC: crc)))
    }
}
