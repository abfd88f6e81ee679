import Multiformats

/// The checksum that a multipart upload computes.
package struct MultipartChecksum: Equatable, Sendable {
    package let algorithm: ChecksumAlgorithm
    package let type: ChecksumType

    package init(algorithm: ChecksumAlgorithm, type: ChecksumType) {
        self.algorithm = algorithm
        self.type = type
    }

    /// `nil` if a `CreateMultipartUpload` asks for none.
    package init?(of head: RequestHead) throws(S3Error) {
        let typeName = head["x-amz-checksum-type"]?.uppercased()
        guard let name = head["x-amz-checksum-algorithm"] else {
            if typeName == nil { return nil }
            throw S3Error(.invalidRequest, "x-amz-checksum-type requires x-amz-checksum-algorithm")
        }
        let algorithm = try ChecksumAlgorithm(named: name)
        let possible: [ChecksumType] =
            (algorithm == .crc64nvme ? [] : [.composite])
            + (algorithm.crc == nil ? [] : [.fullObject])
        guard let type = possible.first(where: { typeName == nil || $0.rawValue == typeName })
        else {
            throw S3Error(
                .invalidRequest,
                "the checksum type of \(algorithm.rawValue) must be "
                    + possible.map(\.rawValue).joined(separator: " or "))
        }
        self.init(algorithm: algorithm, type: type)
    }
}

/// A `CompleteMultipartUpload`: the parts that the client lists, and what it expects of the object.
package struct MultipartCompletion: Sendable {
    package struct Part: Sendable {
        package let number: Int
        let etag: String
        let checksums: [Checksum]
    }

    /// Ascending and not empty.
    package let parts: [Part]
    private let checksum: Checksum?
    private let checksumType: String?
    private let byteCount: String?

    package init(_ head: RequestHead, document: [UInt8]) throws(S3Error) {
        let root = try XMLTree(parsing: document, root: "CompleteMultipartUpload")
        parts = try root.children(named: "Part").map { element throws(S3Error) in
            guard let number = element["PartNumber"]?.naturalNumber, let etag = element["ETag"]
            else {
                throw S3Error(.malformedXML, "each Part needs a PartNumber and an ETag")
            }
            let checksums = ChecksumAlgorithm.allCases.compactMap { algorithm in
                element[algorithm.elementName].map { Checksum(algorithm, text: $0) }
            }
            return Part(
                number: number, etag: Conditions.unquoted(etag),
                checksums: checksums.filter { !$0.text.isEmpty })
        }
        guard !parts.isEmpty else { throw S3Error(.malformedXML, "the document lists no Part") }
        guard zip(parts, parts.dropFirst()).allSatisfy({ $0.number < $1.number }) else {
            throw S3Error(.invalidPartOrder, "the parts must be listed in ascending order")
        }
        checksum = try Checksum(in: head)
        checksumType = head["x-amz-checksum-type"]?.uppercased()
        byteCount = head["x-amz-mp-object-size"]
    }

    /// The ETag of the object, which follows from the listed parts alone.
    package var etag: String {
        let digests = parts.flatMap { Hexadecimal.bytes($0.etag) ?? [] }
        let md5 = MD5()
        digests.withUnsafeBytes(md5.update)
        return "\(Hexadecimal.text(md5.digest))-\(parts.count)"
    }

    /// Checks the listed parts against the stored ones, and adds what follows from them.
    ///
    /// - Parameter stored: The size and attributes of each of `parts`; `nil` if it is missing.
    package func complete(
        _ attributes: inout ObjectAttributes, checksum scheme: MultipartChecksum?,
        stored: [(byteCount: Int, attributes: ObjectAttributes)?]
    ) throws(S3Error) {
        var found: [(byteCount: Int, checksum: Checksum?)] = []
        for (part, stored) in zip(parts, stored) {
            guard let (byteCount, known) = stored, known.etag == part.etag,
                part.checksums.allSatisfy({ $0 == known.checksum })
            else {
                throw S3Error(
                    .invalidPart, "part \(part.number) is missing, or has another ETag or checksum")
            }
            found.append((byteCount, known.checksum))
        }
        try checkSizes(found.map(\.byteCount))
        attributes.etag = etag
        attributes.checksum = try objectChecksum(scheme ?? impliedScheme, of: found)
        attributes.parts = PartTable.fitting(
            found.map {
                .init(byteCount: $0.byteCount, checksum: scheme == nil ? nil : $0.checksum?.text)
            })
    }

    private func checkSizes(_ sizes: [Int]) throws(S3Error) {
        let minimum = S3Limits.minimumPartByteCount
        if let (part, size) = zip(parts, sizes.dropLast()).first(where: { $1 < minimum }) {
            throw S3Error(
                .entityTooSmall,
                "part \(part.number) has \(size) bytes; every part but the last needs \(minimum)")
        }
        let total = sizes.reduce(0, +)
        guard byteCount == nil || byteCount?.naturalNumber == total else {
            throw S3Error(
                .invalidRequest, "the parts have \(total) bytes, not x-amz-mp-object-size")
        }
    }

    /// For a client that sends a checksum of the object without having announced one.
    private var impliedScheme: MultipartChecksum? {
        checksum.map { MultipartChecksum(algorithm: $0.algorithm, type: $0.type) }
    }

    private func objectChecksum(
        _ scheme: MultipartChecksum?, of found: [(byteCount: Int, checksum: Checksum?)]
    ) throws(S3Error) -> Checksum? {
        guard let scheme else { return nil }
        let digests = try found.map { part throws(S3Error) in
            guard let sum = part.checksum, sum.algorithm == scheme.algorithm,
                let digest = Base64.bytes(sum.text)
            else {
                throw S3Error(
                    .invalidRequest, "a part has no \(scheme.algorithm.rawValue) checksum")
            }
            return (digest: digest, byteCount: part.byteCount)
        }
        let computed = Checksum(scheme.algorithm, scheme.type, ofParts: digests)
        // The number of parts after a composite checksum is optional.
        let isExpected = checksum.map {
            $0.algorithm == computed.algorithm
                && [$0.text, "\($0.text)-\(parts.count)"].contains(computed.text)
        }
        guard isExpected != false, checksumType ?? scheme.type.rawValue == scheme.type.rawValue
        else {
            throw S3Error(.badDigest, "the parts do not match the object's checksum or its type")
        }
        return computed
    }
}
