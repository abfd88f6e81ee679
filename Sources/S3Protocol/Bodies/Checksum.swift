import CZlib
import Multiformats

package enum ChecksumAlgorithm: String, CaseIterable, Sendable {
    case crc32 = "CRC32"
    case crc32c = "CRC32C"
    case crc64nvme = "CRC64NVME"
    case md5 = "MD5"
    case sha1 = "SHA1"
    case sha256 = "SHA256"
    case sha512 = "SHA512"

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
        case .md5, .sha1, .sha256, .sha512: nil
        }
    }

    /// The JavaScript SDK puts the checksum of an empty body in every upload link. It says nothing
    /// about the upload.
    func isPlaceholder(in head: RequestHead) -> Bool {
        head.headers[headerName] == nil
            && head[headerName].map { $0 == ContentHasher(self).finish().checksum?.text } == true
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
        }.filter { !$0.algorithm.isPlaceholder(in: head) }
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
    private let md5: MD5?
    private let updatesMD5: Bool
    private var crc: UInt64 = 0

    /// - Parameter md5: One of the same content, which the caller updates.
    init(_ algorithm: ChecksumAlgorithm, md5: MD5? = nil) {
        self.algorithm = algorithm
        self.md5 = algorithm == .md5 ? md5 ?? MD5() : nil
        updatesMD5 = md5 == nil
        digest =
            switch algorithm {
            case .sha1: Digest(.sha1)
            case .sha256: Digest(.sha256)
            case .sha512: Digest(.sha512)
            case .crc32, .crc32c, .crc64nvme, .md5: nil
            }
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
        if updatesMD5 { md5?.update(bytes) }
    }

    func finish() -> Checksum {
        let bytes = digest?.finish() ?? md5?.digest ?? algorithm.bytes(ofCRC: crc)
        return Checksum(algorithm, text: Base64.text(bytes))
    }
}
