import ArgumentParser
import IngestAPI
import PeerTransport

/// The variables with which `ingestd --init` creates a data directory, e.g. in a container.
struct InitEnvironment {
    private static let prefix = "INGESTD_INIT_"

    let cluster: (peers: [String], secret: ClusterKeyring)?
    let tlsAddress: String?
    let adminToken: String?

    init(_ environment: [String: String]) throws {
        let known = ["PEERS", "SECRET", "TLS", "TOKEN"].map { Self.prefix + $0 }
        if let name = environment.keys.filter({ $0.hasPrefix(Self.prefix) && !known.contains($0) })
            .min()
        {
            throw ValidationError("unknown variable \(name); use \(known.joined(separator: ", "))")
        }
        let values = environment.mapValues { TextFile.trimmed($0) }.filter { !$0.value.isEmpty }
        tlsAddress = values[Self.prefix + "TLS"]
        adminToken = values[Self.prefix + "TOKEN"]
        cluster = try Self.cluster(
            peers: values[Self.prefix + "PEERS"], secret: values[Self.prefix + "SECRET"])
        guard let adminToken else { return }
        guard tlsAddress != nil, adminToken.count >= 32,
            adminToken.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber) })
        else {
            throw ValidationError(
                "INGESTD_INIT_TOKEN needs INGESTD_INIT_TLS and at least 32 letters or digits; "
                    + "generate it with: ingestd secret")
        }
    }

    private static func cluster(peers: String?, secret: String?) throws -> (
        peers: [String], secret: ClusterKeyring
    )? {
        if peers == nil, secret == nil { return nil }
        let addresses = (peers ?? "").split { $0 == "," || $0.isWhitespace }.map(String.init)
        let arePorts = addresses.allSatisfy { address in
            let parts = address.split(separator: ":")
            return parts.count > 1 && parts.last.flatMap { UInt16($0) } != nil
        }
        guard !addresses.isEmpty, arePorts else {
            throw ValidationError(
                "INGESTD_INIT_PEERS must list the initial servers as HOST:PORT, e.g. one:9096,two:9096"
            )
        }
        guard let parsed = ClusterKeyring(text: secret ?? "") else {
            throw ValidationError(
                "INGESTD_INIT_SECRET must have 64 hexadecimal digits; generate it with: ingestd secret"
            )
        }
        return (addresses, parsed)
    }
}
