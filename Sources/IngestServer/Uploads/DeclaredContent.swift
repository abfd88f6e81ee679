import HTTPTypes
import IngestAPI

/// Compares a body, or a part of a form, with the checksums and the length that its sender declares.
///
/// The digests of all headers and trailers count as one list. At least one of them must be
/// verifiable, and each verifiable one must match.
///
/// `@unchecked Sendable`: only the task that reads the body uses it.
final class DeclaredContent: PartVerifier, @unchecked Sendable {
    private let checksums: [BodyChecksum]
    /// Of the first checksum field, for the error if no digest is verifiable.
    private let firstName: String?
    private let trailerNames: [String]
    private let expectedByteCount: Int?
    private let digests: ContentDigests
    private(set) var byteCount = 0

    init(_ fields: [DeclaredField], trailerNames: [String] = [], byteCount: Int? = nil) throws {
        checksums = try fields.flatMap { try BodyChecksum.known(in: $0) }
        firstName = fields.first?.name ?? trailerNames.first
        self.trailerNames = trailerNames
        expectedByteCount = byteCount
        let later = trailerNames.compactMap(BodyChecksum.algorithm(ofTrailer:))
        if let firstName, checksums.isEmpty, later.isEmpty {
            throw BodyChecksum.unverifiable(firstName)
        }
        digests = ContentDigests(checksums.map(\.algorithm) + later)
    }

    /// For the body of a request, as it is sent. Refuses what is known to be false before the body.
    convenience init(headers: HTTPFields) throws {
        let length = try headers[.uploadLength].map { text in
            guard let length = UploadFields.byteCount(text) else {
                throw SafeguardError(description: "Upload-Length must be a number of bytes")
            }
            return length
        }
        try self.init(
            Self.checksumFields(in: headers),
            trailerNames: Safeguard.announcedTrailers(in: headers),
            byteCount: length)
        guard let sent = headers[.contentLength].flatMap({ Int($0) }) else { return }
        try checkLength(sent)
        if let name = trailerNames.first { throw Self.missingTrailer(name) }
    }

    var isEmpty: Bool { checksums.isEmpty && trailerNames.isEmpty && expectedByteCount == nil }

    func append(_ bytes: UnsafeRawBufferPointer) {
        byteCount += bytes.count
        digests.append(bytes)
    }

    func verify() throws { try verify(trailers: [:]) }

    /// Call it once, after the whole content.
    func verify(trailers: HTTPFields) throws {
        try checkLength(byteCount)
        try Safeguard.check(trailers: trailers, besides: trailerNames)
        let fields = Self.checksumFields(in: trailers)
        for name in trailerNames
        where !fields.contains(where: { $0.name.lowercased() == name.lowercased() }) {
            throw Self.missingTrailer(name)
        }
        let late = try fields.flatMap { try BodyChecksum.known(in: $0) }
        let verifiable = checksums + late.filter { digests.computes($0.algorithm) }
        if let firstName, verifiable.isEmpty { throw BodyChecksum.unverifiable(firstName) }
        try digests.verify(verifiable)
    }

    private func checkLength(_ count: Int) throws {
        guard let expectedByteCount, expectedByteCount != count else { return }
        throw SafeguardError(
            errorCode: .lengthMismatch,
            description:
                "Upload-Length is \(expectedByteCount), but the body has \(count) bytes, so "
                + "nothing was stored; send the whole content, or use /uploads for parts")
    }

    private static func checksumFields(in fields: HTTPFields) -> [DeclaredField] {
        fields.filter { DeclaredField.isChecksum($0.name.rawName) }.map {
            DeclaredField(name: $0.name.rawName, value: $0.value)
        }
    }

    private static func missingTrailer(_ name: String) -> SafeguardError {
        SafeguardError(
            description:
                "the announced trailer \(name.prefix(80)) is missing, so nothing was stored; "
                + "a proxy may have removed it, so send the checksum in a header")
    }
}
