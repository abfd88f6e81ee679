import ArgumentParser
import Foundation
import PeerTransport
import PosixIO

/// The certificate, admin token and settings that `init --tls` creates.
struct APICredentials {
    private enum File: String, CaseIterable {
        case authority = "api-ca.crt"
        case certificate = "api.crt"
        case key = "api.key"
        case tokens = "api.tokens"
        case adminToken = "admin.token"
    }

    static let fileNames: [String] = File.allCases.map(\.rawValue)
    static let tokenFileName = File.tokens.rawValue

    private let directory: String
    /// Without the brackets of an IPv6 address.
    private let host: String
    private let port: Int

    /// - Parameter address: `HOST` or `HOST:PORT`.
    init(address: String, directory: String) throws {
        let url = URLComponents(string: "https://" + address)
        let host = (url?.encodedHost ?? "").filter { !"[]".contains($0) }
        let port = url?.port ?? 9094
        guard !["", "0.0.0.0", "::"].contains(host), (1...65535).contains(port),
            address.allSatisfy({ $0.isLetter || $0.isNumber || ".-_:[]".contains($0) })
        else {
            throw ValidationError(
                "--tls \(address.debugDescription) is invalid; give the host name or IP address that "
                    + "clients connect to, e.g. ingest.example.org or [::1]:9094")
        }
        self.host = host
        self.port = port
        self.directory = URL(fileURLWithPath: directory).path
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
            "export INGEST_API=" + Self.quoted("https://" + address(host)),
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

    func save(secret: ClusterSecret, adminToken: String?) throws {
        let hosts = Set([host, "localhost", "127.0.0.1", "::1"]).sorted()
        let issued = try APICertificate(secret: secret, hosts: hosts, now: Date())
        let token = adminToken ?? ClusterSecret.random().text
        let contents: [(File, String)] = [
            (.authority, issued.authorityPEM), (.certificate, issued.certificatePEM),
            (.key, issued.keyPEM), (.tokens, token + " admin"), (.adminToken, token),
        ]
        for (file, text) in contents {
            try FileSystem.saveFile(path(file), Array((text + "\n").utf8), permissions: 0o600)
        }
    }

    private var listenHost: String {
        if host == "localhost" { return "127.0.0.1" }
        if host == "::1" || host.hasPrefix("127.") { return host }
        return host.contains(":") ? "::" : "0.0.0.0"
    }

    private func address(_ host: String) -> String {
        host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
    }

    private func path(_ file: File) -> String { directory + "/" + file.rawValue }

    private static func quoted(_ text: String) -> String {
        if text.allSatisfy({ $0.isLetter || $0.isNumber || "/.:-_".contains($0) }) { return text }
        return "'" + text.replacingOccurrences(of: "'", with: #"'\''"#) + "'"
    }
}
