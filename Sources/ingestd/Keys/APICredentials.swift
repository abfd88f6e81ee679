import ArgumentParser
import EtcdSupervisor
import Foundation
import PeerTransport
import PosixIO

/// The certificate, admin token and settings that `init --tls` creates.
struct APICredentials {
    enum File: String, CaseIterable {
        case authority = "api-ca.crt"
        case certificate = "api.crt"
        case key = "api.key"
        case tokens = "api.tokens"
        case adminToken = "admin.token"
        /// What the CA of a standalone daemon is derived from.
        case authoritySecret = "api-ca.secret"

        func path(in directory: String) -> String { directory + "/" + rawValue }
    }

    static let fileNames: [String] = File.allCases.map(\.rawValue)
    static let tokenFileName = File.tokens.rawValue

    private let directory: String
    /// Without the brackets of an IPv6 address. The first is the one in the client settings.
    private let hosts: [String]
    private let port: Int

    /// - Parameter addresses: `HOST` or `HOST:PORT`, also separated by commas. The port is that of the
    ///   first.
    init(addresses: [String], directory: String) throws {
        let parsed = try addresses.flatMap {
            $0.split(separator: ",", omittingEmptySubsequences: false)
        }
        .map { try Self.parse(String($0)) }
        (hosts, port) = (parsed.map(\.host), parsed[0].port)
        self.directory = URL(fileURLWithPath: directory).path
    }

    private static func parse(_ address: String) throws -> (host: String, port: Int) {
        if address.hasPrefix("*."), !address.dropFirst(2).hasPrefix("*") {
            let (host, port) = try parse(String(address.dropFirst(2)))
            return ("*." + host, port)
        }
        let url = URLComponents(string: "https://" + address)
        let host = (url?.encodedHost ?? "").filter { !"[]".contains($0) }
        let port = url?.port ?? 9094
        guard !["", "0.0.0.0", "::"].contains(host), (1...65535).contains(port),
            !host.hasPrefix("."), !host.contains(".."),
            address.allSatisfy({ $0.isLetter || $0.isNumber || ".-_:[]".contains($0) })
        else {
            throw ValidationError(
                "--tls \(address.debugDescription) is invalid; give the host name or IP address that "
                    + "clients connect to, e.g. ingest.example.org or [::1]:9094")
        }
        return (host, port)
    }

    var certifiedHosts: [String] { Set(hosts + ["localhost", "127.0.0.1", "::1"]).sorted() }

    /// For the names that some clients cannot verify.
    var warnings: [String] {
        hosts.filter { $0.contains("_") }.map {
            "ingest-cli cannot verify the name '\($0)', because it has an underscore; use a hyphen"
        }
    }

    /// The values for `ingestd.yaml`, by setting name.
    var settings: [String: String] {
        [
            Setting.listen.name: address(listenHost),
            Setting.tlsCertificate.name: path(.certificate),
            Setting.tlsKey.name: path(.key),
            Setting.tokenFile.name: path(.tokens),
        ]
    }

    /// Shell commands that configure `ingest-cli`.
    var clientExports: [String] {
        [
            "export INGEST_API=" + Self.quoted("https://" + address(hosts[0])),
            "export INGEST_CA_FILE=" + Self.quoted(path(.authority)),
            "export INGEST_TOKEN_FILE=" + Self.quoted(path(.adminToken)),
        ]
    }

    /// - Throws: `ValidationError` if `save` would overwrite a file.
    func checkFilesAreNew() throws {
        for file in File.allCases where try FileSystem.loadStatus(path(file)) != nil {
            throw ValidationError("--tls would overwrite \(path(file)); move that file away")
        }
    }

    /// - Parameter keyring: `nil` for a standalone daemon, which gets a CA of its own.
    func save(keyring: ClusterKeyring?, adminToken: String?) throws {
        let secrets = keyring?.trusted ?? [.random()]
        let authorities = try secrets.map(APIAuthority.init)
        let issued = try authorities[0].issue(for: certifiedHosts, now: Date())
        let token = adminToken ?? ClusterSecret.random().text
        var contents: [(File, String)] = [
            (.authority, try authorities.map { try $0.pem }.joined(separator: "\n")),
            (.certificate, issued.certificatePEM), (.key, issued.keyPEM),
            (.adminToken, token),
        ]
        if keyring == nil { contents.append((.authoritySecret, secrets[0].text)) }
        // Last, because it shows that all files are saved. With an owner, a replacement of the token
        // keeps its datasets.
        contents.append((.tokens, token + " admin owner=admin"))
        for (file, text) in contents {
            try FileSystem.saveFile(path(file), Array((text + "\n").utf8), permissions: 0o600)
        }
    }

    private var listenHost: String {
        let remote = hosts.filter { !["localhost", "::1"].contains($0) && !$0.hasPrefix("127.") }
        if remote.isEmpty { return hosts[0] == "localhost" ? "127.0.0.1" : hosts[0] }
        return remote.contains { $0.contains(":") } ? "::" : "0.0.0.0"
    }

    private func address(_ host: String) -> String { "\(host.asURLHost):\(port)" }

    private func path(_ file: File) -> String { file.path(in: directory) }

    private static func quoted(_ text: String) -> String {
        if text.allSatisfy({ $0.isLetter || $0.isNumber || "/.:-_".contains($0) }) { return text }
        return "'" + text.replacingOccurrences(of: "'", with: #"'\''"#) + "'"
    }
}
