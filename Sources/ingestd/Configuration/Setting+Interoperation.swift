import IPFSServer
import IngestAPI
import IngestServer

extension Setting {
    static let compatibilityListen = Setting(
        name: "api.compatibility-listen", defaultValue: "",
        help: """
            Address and port of a second listener that behaves as ipfs-cluster-ctl expects. It uses
            the API's certificate and tokens. Empty: disabled.
            """)
    static let corsOrigins = Setting(
        name: "api.cors-origins", defaultValue: "",
        help: """
            Comma-separated origins whose web pages may call the API and the S3 listener, e.g.
            https://app.example.org, or * for all.
            """)
    static let pinSources = Setting(
        name: "pin.sources", defaultValue: "",
        help: """
            Comma-separated URLs of the trustless gateways from which pins are fetched by CID. For a
            token, write https://:TOKEN@HOST.
            """)
    static let pinAuthority = Setting(
        name: "pin.ca-file", defaultValue: "",
        help: "PEM CA certificates for the sources. Empty: the system trust store.")
    static let pinTimeout = Setting(
        name: "pin.timeout", defaultValue: "10m",
        help: "Fail a fetch that makes no progress for this long.")
}

extension SettingValues {
    func corsOrigins() throws -> Set<String> {
        let origins = try words(.corsOrigins).map { word in
            guard let origin = WebOrigin.normalize(word) else {
                throw ConfigurationError.value(
                    .corsOrigins, given: word,
                    allowed: "origins without a path, such as https://app.example.org, or *")
            }
            return origin
        }
        return Set(origins)
    }

    func fetchSettings() throws -> FetchSettings {
        let authority = text(.pinAuthority)
        return try FetchSettings(
            sources: words(.pinSources), caFile: authority.isEmpty ? nil : authority,
            timeout: duration(.pinTimeout, in: .seconds(1)...(.seconds(30 * 86_400))))
    }

    private func words(_ setting: Setting) -> [String] {
        text(setting).split { $0 == "," || $0.isWhitespace }.map(String.init)
    }
}
