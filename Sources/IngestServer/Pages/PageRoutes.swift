import HTTPTypes
import Hummingbird
import Multiformats
import NIOCore
import WebAssets

/// Files that are part of the program: the placement page at `/ui/`, and what describes the API. They hold no
/// data, so no token is asked for.
struct PageRoutes: Sendable {
    private struct File {
        let type: String
        let bytes: [UInt8]
        let etag: String

        init(_ type: String, _ bytes: [UInt8]) {
            self.type = type
            self.bytes = bytes
            guard let cid = try? BlockHasher(.sha2_256).cid(version: .v1, codec: .raw, bytes) else {
                preconditionFailure("libcrypto always has SHA-256")
            }
            etag = "\"\(cid)\""
        }
    }

    private static let files = WebAssetFiles.webUI.mapValues { File($0.mediaType, $0.bytes) }
    private static let description = File(
        WebAssetFiles.openAPI.mediaType, WebAssetFiles.openAPI.bytes)

    var routes: [Route] {
        let pages = ["/ui", "/ui/{file}"].map { path in
            Route(.get, path, scopes: [], freshness: .local, availability: .always, label: "/ui/") {
                try respond(to: $0.request, name: $0.argument)
            }
        }
        let description = Route(
            .get, "/openapi.yaml", scopes: [], freshness: .local, availability: .always
        ) {
            respond(to: $0.request, with: Self.description)
        }
        return pages + [description]
    }

    /// - Parameter name: What follows `/ui/`.
    private func respond(to request: Request, name: String) throws -> Response {
        let target = request.head.path ?? ""
        let path = target.prefix { $0 != "?" }
        if name.isEmpty, !path.hasSuffix("/") {
            // The UI uses relative URLs to work under a path prefix, and they need the slash.
            let query = target[path.endIndex...]
            return Response(status: .permanentRedirect, headers: [.location: "ui/\(query)"])
        }
        guard let file = Self.files[name] else {
            throw Problem(
                .pathUnknown, "web UI file '\(name.prefix(80))' not found; open /ui/")
        }
        return respond(to: request, with: file)
    }

    private func respond(to request: Request, with file: File) -> Response {
        var response = Response(status: .notModified)
        if !EntityTag.matches(file.etag, request.headers[.ifNoneMatch] ?? "") {
            response = Response(
                status: .ok, headers: [.contentType: file.type],
                body: ResponseBody(byteBuffer: ByteBuffer(bytes: file.bytes)))
        }
        response.headers[.eTag] = file.etag
        // Asked for anew each time, since another version of the daemon brings other files.
        response.headers[.cacheControl] = "no-cache"
        response.headers[.init("Content-Security-Policy")!] =
            "default-src 'self'; img-src data:; frame-ancestors 'none'"
        response.headers[.init("X-Content-Type-Options")!] = "nosniff"
        response.headers[.init("Referrer-Policy")!] = "no-referrer"
        return response
    }
}
