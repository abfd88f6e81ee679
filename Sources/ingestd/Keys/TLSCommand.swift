import ArgumentParser
import Foundation
import IngestAPI
import PeerTransport

struct TLSCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "tls", abstract: "Manage the API certificate that `init --tls` created.",
        discussion: "Example:\n  ingestd tls renew --data /var/lib/ingestd",
        subcommands: [Renew.self])

    struct Renew: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Issue a new API certificate with a new key.",
            discussion: """
                A running daemon serves it within seconds. The daemon renews the certificate by \
                itself before it expires, so you need this command only for other names or a new key.

                Examples:
                  ingestd tls renew --data /var/lib/ingestd
                  ingestd tls renew --data /var/lib/ingestd one store.example.org
                """)

        @OptionGroup var settings: SettingOptions

        @Argument(
            help:
                "The host names and IP addresses that clients connect to. Default: the current ones."
        )
        var hosts: [String] = []

        func run() async throws {
            let directory = settings.data.directory
            let values = try await settings.values()
            let path = values.text(.tlsCertificate)
            guard let issued = try IssuedCertificate(in: directory, configuredPath: path) else {
                throw ValidationError(
                    path.isEmpty
                        ? "\(directory) does not use TLS; check --data, or set api.tls-certificate"
                        : "\(path) is not the certificate that ingestd init --tls created in "
                            + "\(directory); renew it with its issuer, and replace the file")
            }
            let given =
                hosts.isEmpty ? nil : try APICredentials(addresses: hosts, directory: directory)
            let names = given?.certifiedHosts ?? issued.certificate.hosts
            let keyring = try ClusterConfiguration(values, dataDirectory: directory)?.secret
            let hasNewAuthority = try issued.replace(for: names, keyring: keyring, at: Date())
            let end = try IssuedCertificate(in: directory, configuredPath: path)?.certificate
                .validity.end
            print(
                "renewed \(path) until \(WallTime(seconds: Int64(end ?? 0))) for "
                    + names.joined(separator: ", "))
            let dropped = issued.certificate.hosts.filter { !names.contains($0) }
            if !dropped.isEmpty {
                print(
                    "warning: it is no longer valid for \(dropped.joined(separator: ", ")); to keep a "
                        + "name, repeat the command with all names")
            }
            for warning in given?.warnings ?? [] { print("warning: \(warning)") }
            guard hasNewAuthority else { return }
            print(
                "it has a new CA, because the key of the previous one is not here; give every "
                    + "client \(issued.authorityPath)")
        }
    }
}
