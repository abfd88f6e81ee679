import IngestAPI
import PeerRuntime
import PeerTransport
import S3Server

/// The settings of the S3 listener.
struct S3Configuration: Sendable {
    /// `nil` if this peer does not listen.
    let address: (host: String, port: Int)?
    let url: String?
    let domains: [String]
    /// Any peer may be the one that enforces it.
    let multipartExpiry: Duration

    init(_ values: SettingValues) throws {
        address = values.text(.s3Listen).isEmpty ? nil : try values.address(.s3Listen)
        let given = values.text(.s3URL)
        url = WebOrigin.normalize(given).flatMap { $0 == "*" ? nil : $0 }
        guard given.isEmpty || url != nil else {
            throw ConfigurationError.value(
                .s3URL, given: given,
                allowed: "a URL without a path, such as https://s3.example.org")
        }
        domains = values.text(.s3Domains).lowercased().split { $0 == "," || $0.isWhitespace }
            .map(String.init)
        if let invalid = domains.first(where: {
            $0.hasPrefix(".") || $0.contains { "/:*".contains($0) }
        }) {
            throw ConfigurationError.value(
                .s3Domains, given: invalid, allowed: "host names such as s3.example.org")
        }
        multipartExpiry = try values.duration(
            .s3MultipartExpiry, in: .seconds(1)...(.seconds(100 * 31_536_000)))
    }
}

extension S3Settings {
    convenience init(_ configuration: DaemonConfiguration, identity: PeerIdentity) {
        // A standalone daemon has no cluster secret, so its own private key takes that place.
        let own = ClusterSecret(bytes: identity.seed).map { [$0.s3Key] }
        guard let keys = configuration.cluster?.secret.s3Keys ?? own else {
            preconditionFailure("a private key has the length of a secret")
        }
        self.init(
            clusterKeys: keys, domains: configuration.s3.domains,
            url: configuration.s3.url,
            usesTLS: configuration.certificate != nil)
    }
}

extension Setting {
    static let s3 = [s3Listen, s3URL, s3Domains, s3MultipartExpiry]

    static let s3Listen = Setting(
        name: "s3.listen", defaultValue: "",
        help: """
            Address and port of the S3 listener. It uses the API's certificate and tokens, and a
            non-loopback address requires both. Empty: disabled.
            """)
    static let s3URL = Setting(
        name: "s3.url", defaultValue: "",
        help: """
            Endpoint that ingest-cli s3 prints, e.g. the URL of a proxy. Empty: the host name that
            the client used for the API, with the listener's port.
            """)
    static let s3Domains = Setting(
        name: "s3.domains", defaultValue: "localhost",
        help: """
            Comma-separated domains for virtual-host addresses: BUCKET.DOMAIN names a bucket.
            Path-style addresses always work.
            """)
    static let s3MultipartExpiry = Setting(
        name: "s3.multipart-expiry", defaultValue: "168h", comparedAs: .duration,
        isRetentionPeriod: true,
        help: "Abort a multipart upload that receives no part for this long.")
}
