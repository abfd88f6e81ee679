import IngestAPI
import IngestServer
import NIOSSL

/// Where and how the daemon fetches DAGs that are pinned by CID.
package struct FetchSettings: Sendable {
    package struct Invalid: Error, CustomStringConvertible {
        package let description: String
    }

    /// How long a fetch retries without progress.
    package private(set) var timeout = Duration.seconds(600)
    private(set) var sources: [GatewaySource] = []
    private(set) var tls = TLSConfiguration.makeClientConfiguration()

    package init() {}

    /// - Parameter caFile: Certificates to trust in addition to the system's.
    package init(sources: [String], caFile: String?, timeout: Duration) throws {
        self.timeout = timeout
        for (index, text) in sources.enumerated() {
            // The text is not repeated, because it may contain a token.
            guard let source = GatewaySource(text) else {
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
        tls.alsoTrust(certificates)
    }
}
