import IPFSServer
import IngestServer

/// The settings of the read-only listener.
struct GatewayConfiguration: Sendable {
    let host: String
    let port: Int
    /// `nil` for plain HTTP.
    let certificate: WatchedFiles<KeyedCertificate>?
    let address: ProviderAddress?

    /// Returns `nil` if the listener is disabled.
    init?(_ values: SettingValues) throws {
        guard !values.text(.gatewayListen).isEmpty else { return nil }
        (host, port) = try values.address(.gatewayListen)
        certificate = try values.serverCertificate(.gatewayCertificate, .gatewayKey)
        let url = values.text(.gatewayURL)
        address = ProviderAddress(url: url)
        guard url.isEmpty || address != nil else {
            throw ConfigurationError.value(
                .gatewayURL, given: url,
                allowed: "a URL without a path, such as https://data.example.org")
        }
    }
}

extension Setting {
    static let gateway = [
        gatewayListen, gatewayCertificate, gatewayKey, gatewayURL, gatewayListing,
    ]

    static let gatewayListen = Setting(
        name: "gateway.listen", defaultValue: "",
        help: """
            Address and port of a read-only listener for /ipfs and /routing/v1. It requires no
            token: any client that reaches it can read all content whose CID it knows. Empty:
            disabled.
            """)
    static let gatewayCertificate = Setting(
        name: "gateway.tls-certificate", defaultValue: "",
        help: "PEM certificate chain of that listener; enables HTTP/2. Empty: plain HTTP/1.1.")
    static let gatewayKey = Setting(
        name: "gateway.tls-key", defaultValue: "", help: "PEM private key of the certificate.")
    static let gatewayURL = Setting(
        name: "gateway.url", defaultValue: "",
        help: """
            URL that the listener advertises in provider records, e.g. that of a proxy. Empty: the
            address that the client used.
            """)
    static let gatewayListing = Setting(
        name: "gateway.listing", defaultValue: "json",
        help: """
            Format of /ipfs directory listings, on all listeners, if the Accept header names
            neither: json or html. wget, rclone and fsspec need html.
            """)
}

extension SettingValues {
    func listingFormat() throws -> ListingFormat {
        let given = text(.gatewayListing)
        guard let format = ListingFormat(rawValue: given) else {
            throw ConfigurationError.value(.gatewayListing, given: given, allowed: "json or html")
        }
        return format
    }
}
