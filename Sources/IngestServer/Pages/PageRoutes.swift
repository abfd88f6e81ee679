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

        private static let types = [
            ".html": "text/html; charset=utf-8", ".css": "text/css; charset=utf-8",
            ".js": "text/javascript; charset=utf-8", ".yaml": "application/yaml",
        ]

        /// - Parameter path: Relative to `Sources/WebAssets`.
        init(embeddedAt path: String) throws {
            guard let text = web_asset(path),
                let type = Self.types.first(where: { path.hasSuffix($0.key) })?.value
            else {
                let name = path.drop { $0 != "/" }.dropFirst().prefix(80)
                throw Problem(.pathUnknown, "web UI file '\(name)' not found; open /ui/")
            }
            self.type = type
            bytes = Array(String(cString: text).utf8)
            guard let cid = try? BlockHasher(.sha2_256).cid(version: .v1, codec: .raw, bytes) else {
                preconditionFailure("libcrypto always has SHA-256")
            }
            etag = "\"\(cid)\""
        }
    }

    var routes: [Route] {
        let pages = ["/ui", "/ui/{file}", "/ui/{folder}/{file}"].map { path in
            Route(.get, path, scopes: [], freshness: .local, availability: .always, label: "/ui/") {
                let parts = [$0.argument] + $0.subpath.map { String(decoding: $0, as: UTF8.self) }
                return try respond(to: $0.request, name: parts.joined(separator: "/"))
            }
        }
        let description = Route(
            .get, "/openapi.yaml", scopes: [], freshness: .local, availability: .always
        ) {
            respond(to: $0.request, with: try File(embeddedAt: "Description/openapi.yaml"))
        }
        let start = Route(
            .get, "/", scopes: [], freshness: .local, availability: .always, label: "/"
        ) { call in
            guard call.request.headers[.accept]?.contains("text/html") == true else {
                throw RouteTable.unknownPath
            }
            return Response(status: .found, headers: [.location: "ui/", .vary: "Accept"])
        }
        return pages + [start, description]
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
        let file = try File(embeddedAt: "WebUI/" + (name.isEmpty ? "index.html" : name))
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
