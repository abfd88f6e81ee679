import ArgumentParser
import Foundation

/// The settings on the command line, and where the others are.
struct SettingOptions: ParsableArguments {
    @OptionGroup var data: DataOption

    @Option(
        name: .customLong("config"),
        help: "Configuration file. Default: ingestd.yaml in the data directory.")
    var file: String?

    @Option(help: "Address and port of the HTTP API.")
    var listen: String?

    @Option(help: "Bytes lent to shards, such as 500GiB.")
    var capacity: String?

    @Option(help: "Free bytes of the file system that are never lent.")
    var headroom: String?

    @Option(help: "Name shown for this peer.")
    var name: String?

    @Option(help: "Failure domain of this peer.")
    var zone: String?

    @Option(help: "The machine, when several peers share one.")
    var hostTag: String?

    @Option(help: "File with the secret of the cluster this peer belongs to.")
    var clusterSecret: String?

    @Option(help: "Client URLs of the cluster's etcd, with commas.")
    var etcd: String?

    @Option(help: "Address and port of this peer's own etcd for daemons.")
    var etcdClientListen: String?

    @Option(help: "Address and port of this peer's own etcd for other members.")
    var etcdPeerListen: String?

    @Option(help: "Address and port for other peers.")
    var peerListen: String?

    @Option(help: "HOST:PORT at which other peers reach this one.")
    var advertise: String?

    @Option(help: "A peer down for longer is lost, such as 5m.")
    var gracePeriod: String?

    @Option(help: "Bytes a second spent on new copies of shards; 0 for none.")
    var repairRate: String?

    @Option(help: "Uploads taken at once.")
    var maxUploads: String?

    @Option(help: "Certificate chain in PEM.")
    var tlsCertificate: String?

    @Option(help: "Private key in PEM.")
    var tlsKey: String?

    @Option(help: "File with the bearer token.")
    var tokenFile: String?

    @Option(help: "trace, debug, info, notice, warning, error or critical.")
    var logLevel: String?

    /// Reads flags before environment before file before defaults, and checks them.
    func load() async throws -> DaemonConfiguration {
        try configuration(await values())
    }

    func configuration(_ values: SettingValues) throws -> DaemonConfiguration {
        try DaemonConfiguration(
            dataDirectory: data.directory, values,
            machineName: ProcessInfo.processInfo.hostName)
    }

    /// The same as text.
    func values() async throws -> SettingValues {
        try await SettingValues.load(
            flags: flags, file: file ?? data.configurationFile, fileIsRequired: file != nil,
            environment: ProcessInfo.processInfo.environment)
    }

    private var flags: [String: String] {
        let given: [(Setting, String?)] = [
            (.listen, listen), (.capacity, capacity), (.headroom, headroom), (.peerName, name),
            (.maxUploads, maxUploads), (.tlsCertificate, tlsCertificate), (.tlsKey, tlsKey),
            (.tokenFile, tokenFile), (.logLevel, logLevel), (.zone, zone), (.hostTag, hostTag),
            (.clusterSecret, clusterSecret), (.etcd, etcd), (.peerListen, peerListen),
            (.etcdClientListen, etcdClientListen), (.etcdPeerListen, etcdPeerListen),
            (.advertise, advertise), (.gracePeriod, gracePeriod), (.repairRate, repairRate),
        ]
        return given.reduce(into: [:]) { flags, pair in
            if let value = pair.1 { flags[pair.0.name] = value }
        }
    }
}
