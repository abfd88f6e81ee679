import ArgumentParser
import Foundation
import PeerTransport
import PosixIO
import Recovery

struct SecretCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "secret",
        abstract: "Print a new cluster secret, or rotate the cluster's secret.",
        discussion: """
            A rotation has three steps. Run each on every server and restart its daemon, before you \
            begin the next. A step that would exclude another server is refused. `ingest-cli health` \
            shows each server's step. On stopped daemons, run all three in a row.

            Examples:
              ingestd secret > new.secret
              ingestd secret add --data /var/lib/ingestd new.secret
              ingestd secret use --data /var/lib/ingestd new.secret
              ingestd secret drop --data /var/lib/ingestd
            """,
        subcommands: [Add.self, Use.self, Drop.self])

    func run() throws {
        try PrivateAccess.restrictStandardOutput()
        print(ClusterSecret.random().text)
    }

    struct Add: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Trust a new secret beside the one in use.",
            discussion: "Example:\n  ingestd secret add --data /var/lib/ingestd new.secret")

        @OptionGroup var settings: SettingOptions

        @Argument(help: "File with the new secret.", completion: .file())
        var secretFile: String

        func run() async throws {
            let secret = try ClusterKeyring.load(from: secretFile).current
            let rotation = try await SecretRotation(settings)
            try await rotation.apply(isGuarded: false) { try $0.add(secret) }
        }
    }

    struct Use: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Present a trusted secret. With the previous secret, this reverses the step.",
            discussion: "Example:\n  ingestd secret use --data /var/lib/ingestd new.secret")

        @OptionGroup var settings: SettingOptions

        @Argument(help: "File with the secret.", completion: .file())
        var secretFile: String

        @Flag(help: "Apply the step even if it may exclude another server.")
        var force = false

        func run() async throws {
            let secret = try ClusterKeyring.load(from: secretFile).current
            try await SecretRotation(settings).apply(isGuarded: !force) { try $0.use(secret) }
        }
    }

    struct Drop: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract:
                "Forget the secret that is not in use. After `add`, this cancels the rotation.",
            discussion: "Example:\n  ingestd secret drop --data /var/lib/ingestd")

        @OptionGroup var settings: SettingOptions

        @Flag(help: "Apply the step even if it may exclude another server.")
        var force = false

        func run() async throws {
            try await SecretRotation(settings).apply(isGuarded: !force) { $0.drop() }
        }
    }
}

/// Changes the secret file of one server (RFC 0041).
private struct SecretRotation {
    private let directory: String
    private let certificatePath: String
    private let cluster: ClusterConfiguration

    private var path: String { cluster.secretPath }
    private var keyring: ClusterKeyring { cluster.secret }

    init(_ settings: SettingOptions) async throws {
        directory = settings.data.directory
        let values = try await settings.values()
        guard let cluster = try ClusterConfiguration(values, dataDirectory: directory) else {
            throw ValidationError(
                "\(directory) is not the data directory of a cluster's server, so it has no secret; "
                    + "check --data. On a standalone daemon, rotate the tokens instead")
        }
        self.cluster = cluster
        certificatePath = values.text(.tlsCertificate)
    }

    func apply(isGuarded: Bool, _ step: (inout ClusterKeyring) throws -> Void) async throws {
        var changed = keyring
        try step(&changed)
        if isGuarded, changed != keyring {
            for name in try await RotationGuard(cluster: cluster, directory: directory).check(
                stepTo: changed)
            {
                print("warning: \(name) is down; it needs all three steps before its next start")
            }
        }
        // Afterwards, nothing would tell that the certificate is one of this cluster's.
        if changed.other == nil { try loadCertificate()?.follow(keyring, at: Date()) }
        if changed != keyring { try FileSystem.savePrivateFile(changed.text, as: path) }
        // The daemon replaces its certificate at its restart, together with the secret in use.
        let issued = try loadCertificate()
        let hasAuthorityFile =
            if case .previous = changed.other { false } else {
                try issued?.follow(changed, at: Date()) == true
            }
        report(changed, authorityPath: hasAuthorityFile ? issued?.authorityPath : nil)
    }

    private func loadCertificate() throws -> IssuedCertificate? {
        try IssuedCertificate(in: directory, configuredPath: certificatePath)
    }

    private func report(_ changed: ClusterKeyring, authorityPath: String?) {
        let other = changed.other.map { " and also trusts \($0.secret.fingerprint)" } ?? " only"
        print(
            (changed == keyring ? "nothing changed: " : "")
                + "this server uses the secret \(changed.current.fingerprint)\(other)")
        print("restart its daemon to apply this; `ingest-cli health` names the next step")
        switch changed.other {
        case .next:
            guard let authorityPath else { return }
            print("before `secret use`, give every client \(authorityPath), which has both CAs")
            print(
                "for a trust store that reads one certificate per file, each is also in api-ca-*.crt"
            )
        case .previous:
            print("before `secret drop`, give every S3 client new keys: ingest-cli s3 credentials")
        case nil:
            guard let authorityPath else { return }
            print("give every client \(authorityPath) again, so that it trusts only the CA in use")
        }
    }
}
