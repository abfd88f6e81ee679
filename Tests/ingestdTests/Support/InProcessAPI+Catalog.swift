import HTTPTypes
import IngestAPI
import Testing

extension InProcessAPI {
    /// Adds one version for each text, and returns their roots.
    @discardableResult
    func addVersions(_ texts: String..., to name: String, as scope: String = "admin") async throws
        -> [String]
    {
        var roots: [String] = []
        for text in texts { roots.append(try await add(["f": text], "name=\(name)", as: scope)) }
        return roots
    }

    /// The numbers of a dataset's versions, newest first.
    func versionNumbers(of name: String, _ query: String = "") async throws -> [Int] {
        try await send(.get, "/catalog/\(name)/versions?\(query)").lines(CatalogVersion.self)
            .map(\.version)
    }

    /// Sends a request that must succeed.
    func perform(_ method: HTTPRequest.Method, _ target: String, as scope: String = "admin")
        async throws
    {
        let reply = try await send(method, target, as: scope)
        try #require(reply.status < 300, "\(method) \(target): \(reply.text)")
    }
}

extension InProcessAPI.Reply {
    func isProblem(_ code: ErrorCode) -> Bool {
        status == code.status && text.contains("error:\(code.rawValue)\"")
    }
}
