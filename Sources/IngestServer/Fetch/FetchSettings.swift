import Foundation
import NIOSSL

/// Where and how the daemon fetches DAGs that are pinned by CID.
package struct FetchSettings: Sendable {
    struct Source: Equatable, Sendable {
        /// Without credentials or a trailing slash.
        let url: String
        let authorization: String?
    }

    package struct Invalid: Error, CustomStringConvertible {
        package let description: String
    }

    /// How long a fetch retries without progress.
    package private(set) var timeout = Duration.seconds(600)
    private(set) var sources: [Source] = []
    private(set) var tls = TLSConfiguration.makeClientConfiguration()

    package init() {}

    /// - Parameter caFile: Certificates to trust in addition to the system's.
    package init(sources: [String], caFile: String?, timeout: Duration) throws {
        self.timeout = timeout
        for (index, text) in sources.enumerated() {
            // The text is not repeated, because it may contain a token.
            guard let source = Self.source(text) else {
                throw Invalid(
                    description: "entry \(index + 1) of pin.sources is not a gateway URL such as "
                        + "http://127.0.0.1:8080 or https://:TOKEN@host:9094")
            }
            self.sources.append(source)
        }
        guard let caFile else { return }
        // The library's error says no more than the message below.
        guard let certificates = try? NIOSSLCertificate.fromPEMFile(caFile), !certificates.isEmpty
        else { throw Invalid(description: "pin.ca-file \(caFile) has no readable PEM certificate") }
        tls.additionalTrustRoots = [.certificates(certificates)]
    }

    private static func source(_ text: String) -> Source? {
        guard var parts = URLComponents(string: text.trimmingCharacters(in: .whitespaces)),
            ["http", "https"].contains(parts.scheme?.lowercased()), parts.host?.isEmpty == false,
            (1...65535).contains(parts.port ?? 1), parts.query == nil, parts.fragment == nil
        else { return nil }
        let (user, password) = (parts.user ?? "", parts.password ?? "")
        var authorization: String?
        if !user.isEmpty || !password.isEmpty {
            authorization =
                user.isEmpty || parts.password == nil
                ? "Bearer " + user + password
                : "Basic " + Data("\(user):\(password)".utf8).base64EncodedString()
        }
        parts.user = nil
        parts.password = nil
        guard var url = parts.string,
            (authorization ?? "").utf8.allSatisfy({ (0x20..<0x7F).contains($0) })
        else { return nil }
        while url.hasSuffix("/") { url.removeLast() }
        if parts.path.split(separator: "/").last == "ipfs" { url.removeLast("/ipfs".count) }
        return Source(url: url, authorization: authorization)
    }
}
