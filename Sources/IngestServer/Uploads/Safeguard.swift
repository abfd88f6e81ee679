import HTTPTypes
import IngestAPI

/// A declaration of a write that is false, or that its route cannot check.
struct SafeguardError: CodedError {
    var errorCode = ErrorCode.badRequest
    let description: String
}

/// A header or parameter with which a sender restricts a write. A route honours it or refuses the
/// request (RFC 0050).
struct Safeguard: Sendable {
    /// A final `*` stands for any ending.
    let names: [String]
    /// What a route must declare; `nil` if none can honour it.
    var requirement: Route.Safeguards?
    /// Whether the value only states that the request has the whole content.
    var isTrivial: @Sendable (String) -> Bool = { _ in false }
    /// What to do after a refusal.
    let advice: String

    static let headers = [
        Safeguard(
            names: ["If-Match"], requirement: .ifMatch,
            advice: "GET /openapi.yaml lists the conditions of each route, such as if-version"),
        Safeguard(
            names: ["If-None-Match"], requirement: .ifNoneMatch,
            advice: "it applies to a PUT of one file, a move and a copy; otherwise use if-version"),
        Safeguard(
            names: ["If-Unmodified-Since"],
            advice: "use If-Match with the file's ETag, or if-version"),
        Safeguard(
            names: DeclaredField.checksumNames, requirement: .checksums,
            advice:
                "only an upload in one request, such as to /add/NAME/PATH, verifies a checksum; "
                + "a resumable upload takes Upload-Root"),
        Safeguard(
            names: ["Upload-Checksum", "Upload-Concat"],
            advice: "disable parallel uploads and checksums in the tus client"),
        Safeguard(
            names: ["Upload-Root"], requirement: .resumption,
            advice: "use Content-Digest, or /uploads"),
        Safeguard(
            names: ["Content-Range"],
            advice:
                "omit Content-Range and send the whole content; /uploads resumes at an Upload-Offset"
        ),
        Safeguard(
            names: ["Upload-Offset"], requirement: .offset,
            isTrivial: { UploadFields.byteCount($0) == 0 },
            advice: "only a PATCH of /uploads/ID continues an upload"),
        Safeguard(
            names: ["Upload-Complete"], requirement: .resumption,
            isTrivial: { UploadFields.isTrue($0) },
            advice: "this route stores only complete content; /uploads takes it in parts"),
        Safeguard(
            names: ["Upload-Incomplete"], isTrivial: { $0 == "?0" },
            advice: "it is obsolete; /uploads takes Upload-Complete, as in interop version 8"),
        Safeguard(names: ["Upload-Length"], requirement: .length, advice: "it applies to uploads"),
    ]

    static let parameters = [
        Safeguard(
            names: ["if-version"], requirement: .ifVersion,
            advice:
                "it applies to requests that create a version, and to the removal of a version or "
                + "dataset below /catalog"),
        Safeguard(
            names: ["if-absent"], requirement: .ifAbsent,
            advice: "it applies to uploads; a move or a copy takes If-None-Match: *"),
        Safeguard(
            names: ["if-unchanged-since"], requirement: .ifAbsent,
            advice: "it applies to uploads; a removal or a move takes If-Match"),
        Safeguard(
            names: ["draft-id"], requirement: .draftID,
            advice: "it applies to a write to a draft, its commit and its discard"),
    ]

    /// Refuses a request that declares something which its route would ignore.
    static func check(_ call: APICall, honouring declared: Route.Safeguards) throws {
        let headers = call.request.headers
        for field in headers {
            // RFC 9110, section 13.1.4, gives If-Match precedence.
            if field.name == .ifUnmodifiedSince, headers.contains(.ifMatch) { continue }
            try named(field.name.rawName)?.check(field.name.rawName, field.value, against: declared)
        }
        for item in try call.query() {
            try parameters.first { $0.names.contains(item.name) }?
                .check(item.name, item.value ?? "", against: declared)
        }
        for name in announcedTrailers(in: headers)
        where !declared.contains(.checksums) || !DeclaredField.isChecksum(name) {
            throw refusal(ofTrailer: name)
        }
        try checkFraming(headers, of: declared)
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

    private func check(_ name: String, _ value: String, against declared: Route.Safeguards)
        throws(SafeguardError)
    {
        if let requirement, declared.contains(requirement) { return }
        // A resumable upload would not complete after the obsolete header.
        if isTrivial(value), requirement != nil || !declared.contains(.resumption) { return }
        throw SafeguardError(
            description:
                "\(name.prefix(80)) is not supported in this request, so nothing was changed; \(advice)"
        )
    }

    private static func named(_ name: String) -> Safeguard? {
        headers.first { DeclaredField.matches(name, anyOf: $0.names) }
    }

    private static func refusal(ofTrailer name: String) -> SafeguardError {
        SafeguardError(
            description:
                "the trailer \(name.prefix(80)) cannot be verified, so nothing was stored; "
                + "only /add takes a checksum in a trailer, and the header Trailer must announce it"
        )
    }

    /// HTTP/1.0 clients may end a body by closing the connection, which reads as an empty body.
    private static func checkFraming(_ headers: HTTPFields, of declared: Route.Safeguards)
        throws(SafeguardError)
    {
        let isComplete = headers[.uploadComplete].map(UploadFields.isTrue) == true
        guard declared.contains(.checksums) || declared == .opening && isComplete,
            FormerVersionHandler.hasMarked(headers), !headers.contains(.contentLength),
            !headers.contains(.transferEncoding)
        else { return }
        throw SafeguardError(
            errorCode: .lengthRequired,
            description: "an HTTP/1.0 upload needs Content-Length; send it, or use HTTP/1.1")
    }
}
