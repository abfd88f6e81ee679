import IngestAPI
import Pinset
import S3Protocol
import Synchronization

/// How clients reach the listener, and how their keys are derived.
package final class S3Settings: Sendable {
    let domains: [String]
    /// The one in use comes first. During a rotation, the keys of a second one are valid too.
    private let clusterKeys: [[UInt8]]
    private let url: String?
    private let usesTLS: Bool
    /// Known once the listener is bound, which is before the API accepts requests.
    private let port = Atomic(0)

    /// - Parameter url: The endpoint, if it is not the API's host with the listener's port.
    package init(clusterKeys: [[UInt8]], domains: [String], url: String?, usesTLS: Bool) {
        self.clusterKeys = clusterKeys
        self.domains = domains
        self.url = url
        self.usesTLS = usesTLS
    }

    package func noteBound(port: Int) { self.port.store(port, ordering: .relaxed) }

    /// - Parameters:
    ///   - token: `nil` without access control, where any key is accepted.
    ///   - authority: The host and port at which the client reached the API.
    package func credentials(for token: TokenRecord?, authority: String) -> S3CredentialsDocument {
        let keys =
            token.map { self.keys(tokenID: $0.id, digest: $0.digest)[0] }
            ?? KeyPair(accessKey: "anonymous", secret: "anonymous")
        let host =
            authority.hasPrefix("[")
            ? authority.prefix { $0 != "]" } + "]" : authority.prefix { $0 != ":" }
        // Clients omit a default port from the Host header, which presigned URLs must match.
        let port = port.load(ordering: .relaxed)
        let suffix = port == (usesTLS ? 443 : 80) ? "" : ":\(port)"
        return S3CredentialsDocument(
            endpoint: url ?? "\(usesTLS ? "https" : "http")://\(host)\(suffix)",
            region: Bucket.region,
            accessKey: keys.accessKey, secretKey: keys.secret)
    }

    func keys(tokenID: String, digest: [UInt8]) -> [KeyPair] {
        clusterKeys.map { KeyPair(tokenID: tokenID, tokenDigest: digest, clusterKey: $0) }
    }

    /// The scheme, host and port at which a client has reached the listener.
    func origin(ofHost authority: String) -> String {
        if let url, url.hasSuffix("//" + authority.lowercased()) { return url }
        return "\(usesTLS ? "https" : "http")://\(authority)"
    }

    func isOwn(host authority: String) -> Bool {
        let host = authority.lowercased().prefix { $0 != ":" }
        return domains.contains { host == $0 || host.hasSuffix("." + $0) }
            || url?.hasSuffix("//" + authority.lowercased()) == true
    }
}
