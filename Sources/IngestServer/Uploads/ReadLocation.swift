import Hummingbird
import IngestAPI
import Multiformats
import S3Protocol

/// The URL that reads what an upload to `/add/NAME/PATH` has stored.
enum ReadLocation {
    /// - Returns: A path below the API's address, with its query.
    static func url(of path: DatasetPath, in name: String, draft: String?) -> String {
        let below = path.components.map { "/" + URIText.encode($0, keepingSlashes: false) }.joined()
        if let draft {
            let route = path.endsInSlash || path.isRoot ? "entries" : "content"
            let query = [
                QueryItem(name: "name", value: name), QueryItem(name: "draft", value: draft),
            ]
            return "\(APIPath.drafts)/\(route)\(below)?\(QueryString.encode(query))"
        }
        // Without a version, a name that is a CID means that root.
        let version = (try? CID(name)) == nil ? "" : "@latest"
        let reference = URIText.encode(name.utf8, keepingSlashes: false) + version
        return APIPath.content(of: reference) + below + (path.endsInSlash ? "/" : "")
    }

    /// `GET /add/NAME/PATH`.
    static func redirect(_ call: APICall) throws -> Response {
        var path = DatasetPath(components: call.subpath)
        path.endsInSlash = (call.request.head.path ?? "").prefix { $0 != "?" }.hasSuffix("/")
        let draft = try call.query().first { $0.name == "draft" }?.value
        var location = url(of: path, in: call.argument, draft: draft)
        if let owner = try call.selectedOwner() {
            location += draft == nil ? "?" : "&"
            location += QueryString.encode([QueryItem(name: "owner", value: owner)])
        }
        return Response(status: .temporaryRedirect, headers: [.location: location])
    }
}
