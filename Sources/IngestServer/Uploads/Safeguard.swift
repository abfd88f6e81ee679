import HTTPTypes
import IngestAPI

/// A declaration of a write that is false, or that its route cannot check.
struct SafeguardError: CodedError {
    var errorCode = ErrorCode.badRequest
    let description: String
}

/// A header with which a sender restricts a write. A route honours it or refuses the request (RFC 0050).
struct Safeguard: Sendable {
    /// The upload routes, by what they can check.
    enum Kind: CaseIterable, Sendable {
        /// A PUT of one file.
        case file
        /// A form or an archive in one request, on any route.
        case tree
        /// `POST /uploads`.
        case opening
        /// `PATCH /uploads/ID`.
        case append

        var isResumable: Bool { self == .opening || self == .append }
    }

    /// A final `*` stands for any ending.
    let names: [String]
    /// Whether the route honours this value.
    let isHonoured: @Sendable (Kind, String) -> Bool
    /// What to do after a refusal.
    let advice: String

    static let all = [
        Safeguard(
            names: ["If-Match", "If-None-Match"], isHonoured: { request, _ in request == .file },
            advice: "it applies to a PUT of one file to /add/NAME/PATH; otherwise use if-version"),
        Safeguard(
            names: ["If-Unmodified-Since"], isHonoured: { _, _ in false },
            advice: "use If-Match with the file's ETag, or if-version"),
        Safeguard(
            names: DeclaredField.checksumNames, isHonoured: { request, _ in !request.isResumable },
            advice:
                "a resumable upload keeps the bytes of an interrupted request, which no checksum "
                + "covers; use Upload-Root, or send one request to /add/NAME/PATH"),
        Safeguard(
            names: ["Upload-Checksum", "Upload-Concat"], isHonoured: { _, _ in false },
            advice: "disable parallel uploads and checksums in the tus client"),
        Safeguard(
            names: ["Upload-Root"], isHonoured: { request, _ in request.isResumable },
            advice: "use Content-Digest, or /uploads"),
        Safeguard(
            names: ["Content-Range"], isHonoured: { _, _ in false },
            advice:
                "omit Content-Range and send the whole content; /uploads resumes at an Upload-Offset"
        ),
        Safeguard(
            names: ["Upload-Offset"],
            isHonoured: { $0 == .append || UploadFields.byteCount($1) == 0 },
            advice: "only a PATCH of /uploads/ID continues an upload"),
        Safeguard(
            names: ["Upload-Complete"], isHonoured: { $0.isResumable || UploadFields.isTrue($1) },
            advice: "this route stores only complete content; /uploads takes it in parts"),
        Safeguard(
            names: ["Upload-Incomplete"], isHonoured: { !$0.isResumable && $1 == "?0" },
            advice: "it is obsolete; /uploads takes Upload-Complete, as in interop version 8"),
        Safeguard(names: ["Upload-Length"], isHonoured: { _, _ in true }, advice: ""),
    ]

    /// Refuses a request that declares something which its route would ignore.
    static func check(_ headers: HTTPFields, of request: Kind) throws(SafeguardError) {
        for field in headers {
            // RFC 9110, section 13.1.4, gives If-Match precedence.
            if field.name == .ifUnmodifiedSince, headers.contains(.ifMatch) { continue }
            guard let safeguard = named(field.name.rawName),
                !safeguard.isHonoured(request, field.value)
            else { continue }
            throw SafeguardError(
                description:
                    "\(field.name.rawName) is not supported in this request, so nothing was "
                    + "stored; \(safeguard.advice)")
        }
        for name in announcedTrailers(in: headers)
        where request.isResumable || !DeclaredField.isChecksum(name) {
            throw refusal(ofTrailer: name)
        }
        try checkFraming(headers, of: request)
    }

    /// The safeguards that `Trailer` lists.
    static func announcedTrailers(in headers: HTTPFields) -> [String] {
        (headers[.trailer] ?? "").split { ", \t".contains($0) }.map(String.init).filter {
            named($0) != nil
        }
    }

    /// Refuses the safeguards that follow a body, except those that the caller has verified.
    static func check(trailers: HTTPFields, besides verified: [String] = []) throws(SafeguardError)
    {
        for field in trailers where named(field.name.rawName) != nil {
            guard verified.contains(where: { $0.lowercased() == field.name.canonicalName }) else {
                throw refusal(ofTrailer: field.name.rawName)
            }
        }
    }

    private static func named(_ name: String) -> Safeguard? {
        all.first { DeclaredField.matches(name, anyOf: $0.names) }
    }

    private static func refusal(ofTrailer name: String) -> SafeguardError {
        SafeguardError(
            description:
                "the trailer \(name.prefix(80)) cannot be verified, so nothing was stored; "
                + "only /add takes a checksum in a trailer, and the header Trailer must announce it"
        )
    }

    /// HTTP/1.0 clients may end a body by closing the connection, which reads as an empty body.
    private static func checkFraming(_ headers: HTTPFields, of request: Kind)
        throws(SafeguardError)
    {
        let isComplete = headers[.uploadComplete].map(UploadFields.isTrue) == true
        guard !request.isResumable || request == .opening && isComplete,
            FormerVersionHandler.hasMarked(headers), !headers.contains(.contentLength),
            !headers.contains(.transferEncoding)
        else { return }
        throw SafeguardError(
            errorCode: .lengthRequired,
            description: "an HTTP/1.0 upload needs Content-Length; send it, or use HTTP/1.1")
    }
}
