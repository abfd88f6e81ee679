import IngestAPI
import NIOHTTP1
import S3Protocol
import Synchronization

/// Sends the signed requests of one task to a bucket. It follows renewed keys and the bucket's region.
final class S3Bucket: Sendable {
    private struct Route {
        var account: S3Account
        /// What the service has named.
        var region: String?
        var server: SourceURL?
    }

    private static let passingCodes = [
        "RequestTimeout", "ExpiredToken", "TokenRefreshRequired", "TemporaryRedirect",
    ]
    private static let correctionLimit = 3

    let client: SourceClient
    private let name: String
    private let loadAccount: @Sendable () async throws -> S3Account
    /// A lock, because a task has concurrent requests.
    private let route: Mutex<Route>

    init(
        _ name: String, client: SourceClient,
        loadAccount: @escaping @Sendable () async throws -> S3Account
    ) async throws {
        route = Mutex(Route(account: try await loadAccount()))
        (self.name, self.client, self.loadAccount) = (name, client, loadAccount)
    }

    /// - Returns: A response with status 200 or 206.
    func send(_ method: HTTPMethod, key: [UInt8], query: String = "", headers: HTTPHeaders = [:])
        async throws -> SourceResponse
    {
        var correctionCount = 0
        while true {
            let used = route.withLock { $0 }
            let region = used.region ?? used.account.region
            let (usual, bucket) = try used.account.address(of: name, in: region)
            let server = used.server ?? usual
            let target =
                bucket + "/" + URIText.encode(key, keepingSlashes: true)
                + (query.isEmpty ? "" : "?" + query)
            let response = try await client.send(
                method, target, origin: server.origin, headers: headers
            ) {
                guard let keys = used.account.keys else { return [] }
                return try Signer.headers(
                    method: method.rawValue, host: server.authority, target: target, keys: keys,
                    sessionToken: used.account.sessionToken, region: region, time: .now)
            }
            if response.hasContent { return response }
            // The status suffices without a document. Its other fields can repeat the signed request.
            let document = try? XMLTree(
                parsing: await response.collect(upTo: 1 << 16), root: "Error")
            correctionCount += 1
            guard correctionCount <= Self.correctionLimit,
                try await correct(used, after: response, document)
            else { throw Self.fault(of: response, code: document?["Code"]) }
        }
    }

    /// - Returns: Whether the request would now be another one.
    private func correct(_ used: Route, after response: SourceResponse, _ document: XMLTree?)
        async throws -> Bool
    {
        if let region = response.headers.first(name: "x-amz-bucket-region") ?? document?["Region"],
            [301, 307, 400].contains(response.status), S3Account.isRegion(region),
            region != used.region ?? used.account.region
        {
            route.withLock { ($0.region, $0.server) = (region, nil) }
            return true
        }
        // A signed request goes to no other service.
        if response.status == 307, used.account.endpoint == nil,
            let server = response.headers.first(name: "Location").flatMap({ try? SourceURL($0) }),
            server.scheme == .https, server.authority.hasSuffix(".amazonaws.com")
        {
            route.withLock { $0.server = server }
            return true
        }
        guard (400...403).contains(response.status), used.account.keys != nil else { return false }
        // The file may be half written. The next refusal reads it again.
        guard let current = try? await loadAccount(), current.keys != nil,
            (current.keys?.accessKey, current.keys?.secret, current.sessionToken)
                != (
                    used.account.keys?.accessKey, used.account.keys?.secret,
                    used.account.sessionToken
                )
        else { return false }
        route.withLock { $0.account = current }
        return true
    }

    private static func fault(of response: SourceResponse, code: String?) -> SourceFault {
        let advice =
            switch code {
            case "RequestTimeTooSkewed": "; synchronize the clocks of the daemon and the S3 service"
            case "InvalidObjectState": "; the object is archived, so restore it in S3 first"
            case "ExpiredToken": "; renew the daemon's AWS keys"
            case _ where response.status == 403: "; check the daemon's AWS keys"
            case _ where (300..<400).contains(response.status): "; check the daemon's S3 endpoint"
            default: ""
            }
        var fault = response.fault(
            detail: (code.map { " (\($0.prefix(40).filter(\.isLetter)))" } ?? "") + advice)
        if response.status == 307 || passingCodes.contains(code ?? "") { fault.kind = .temporary }
        return fault
    }
}
