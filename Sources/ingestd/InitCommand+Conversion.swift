import ArgumentParser
import EtcdSupervisor
import Foundation
import PeerRuntime
import PeerTransport
import PosixIO
import Recovery
import ShardPlanner
import ShardStorage

/// Converts a standalone daemon into the first server of a cluster (RFC 0056).
///
/// Everything is checked before the first write. Each write is atomic and repeatable, and no daemon
/// starts between the first and the last. The daemon itself begins the cluster's log.
extension InitCommand {
    func convert() async throws {
        let directory = data.directory
        try data.checkIsNoDisk()
        try checkUser()
        let isRepeated = try checkIsNoMember()
        let lock = try lockStoppedDaemon()
        defer { withExtendedLifetime(lock) {} }
        let identity = try PeerIdentity.load(from: directory)
        let values = try loadValues()
        try checkFlagsAndSettings(values)
        try AdoptionFiles(in: directory).checkIsRecovered()
        if !isRepeated { try RebuildCommand.checkIsAlone(directory) }
        guard let state = try StandaloneState(in: directory, of: identity.peer) else {
            throw alreadyMember
        }
        if !isRepeated {
            let configuration = try await SettingOptions.parse(["--data", directory]).load()
            try state.checkIsCurrent(on: RecoveringServer(configuration, peer: identity.peer))
        }
        let keyring = try keyring(succeeding: identity)
        let labels = try loadLabels(values, state, of: identity, in: keyring)
        let diskLocks = try labels.keys.map(DiskAddition.lock)
        defer { withExtendedLifetime(diskLocks) {} }
        let credentials = try missingCredentials(values)
        let settings = try changedSettings(values, credentials)
        // An erasure code would take precedence over --copies.
        let edit = try ConfigurationEdit(
            settings, unsetting: copies != nil && erasure == nil ? [.erasure] : [],
            in: data.configurationFile)
        try ManagedEtcd.checkIsInstalled()

        try saveProgress(.started)
        try FileSystem.savePrivateFile(
            keyring.text, as: ClusterConfiguration.secretFile(in: directory))
        try FileSystem.removeFile(APICredentials.File.authoritySecret.path(in: directory))
        for (path, var label) in labels.sorted(by: { $0.key < $1.key }) {
            label.cluster = keyring.fingerprint
            try label.save(to: path)
        }
        try edit.save()
        try credentials?.save(keyring: keyring, adminToken: nil)
        try saveProgress(.prepared)

        try report(keyring, settings: settings, disks: Array(labels.keys))
        if let credentials { printClientSettings(credentials) }
    }

    // MARK: Checks

    /// Files that root creates beside the state would keep the daemon from starting.
    private func checkUser() throws {
        let path = data.directory + "/" + PeerIdentity.fileName
        var status = stat()
        guard stat(path, &status) == 0 else { throw IOError("examine", path, .system(errno)) }
        guard status.st_uid == geteuid() else {
            throw ValidationError(
                "\(data.directory) belongs to another user; run this command as the daemon's user, "
                    + "e.g. with runuser -u ingestd --")
        }
    }

    private var alreadyMember: ValidationError {
        ValidationError(
            "\(data.directory) is already a data directory of a cluster; start its daemon, and add "
                + "other servers with ingestd init --join")
    }

    /// - Returns: Whether an earlier attempt has begun the conversion.
    private func checkIsNoMember() throws -> Bool {
        guard let file = try ClusterFile.load(from: data.directory) else { return false }
        guard file.conversion != nil, !file.hasMember else { throw alreadyMember }
        return true
    }

    private func lockStoppedDaemon() throws -> DirectoryLock {
        do throws(DirectoryLockError) {
            return try DirectoryLock(data.directory)
        } catch {
            guard case .held = error else { throw error }
            throw ValidationError("stop the daemon before you convert it into a cluster: \(error)")
        }
    }

    private func checkFlagsAndSettings(_ values: SettingValues) throws {
        guard values.text(.clusterSecret).isEmpty, values.text(.etcd).isEmpty else {
            throw alreadyMember
        }
        guard secretFile == nil else {
            throw ValidationError(
                "\(data.directory) is already a data directory; to convert its standalone daemon into "
                    + "a cluster, omit --secret-file, because the secret must keep its CA and S3 keys"
            )
        }
    }

    // MARK: Plan

    /// The secret of the daemon's CA becomes the cluster's, so that clients trust every server.
    private func keyring(succeeding identity: PeerIdentity) throws -> ClusterKeyring {
        let saved = ClusterConfiguration.secretFile(in: data.directory)
        if try FileSystem.loadStatus(saved) != nil { return try ClusterKeyring.load(from: saved) }
        let authority = APICredentials.File.authoritySecret.path(in: data.directory)
        let secret =
            try FileSystem.loadStatus(authority) == nil
            ? ClusterSecret.random() : ClusterKeyring.load(from: authority).current
        return ClusterKeyring(secret, inheritingS3KeyOf: ClusterSecret(bytes: identity.seed))
    }

    /// The labels of the daemon's disks, by path. The state also knows those that only the daemon's
    /// own environment lists.
    private func loadLabels(
        _ values: SettingValues, _ state: StandaloneState, of identity: PeerIdentity,
        in keyring: ClusterKeyring
    ) throws -> [String: DiskLabel] {
        let listed = try DiskList(values, dataDirectory: data.directory).paths
        let known = Set(listed + state.diskPaths)
        if let new = try disks.map(DiskAddition.absolutePath).first(where: { !known.contains($0) })
        {
            throw ValidationError(
                "\(new) is not a disk of this daemon; omit --disk, and run ingestd disks add afterwards"
            )
        }
        var labels: [String: DiskLabel] = [:]
        for path in known.sorted() {
            do {
                guard let label = try DiskLabel.load(from: path) else {
                    throw DiskError.missing(path)
                }
                guard label.owner == identity.peer else {
                    throw DiskError.otherOwner(path, label.owner)
                }
                guard label.isStandalone || label.cluster == keyring.fingerprint else {
                    throw DiskError.otherCluster(path, label)
                }
                guard access(path, R_OK | W_OK | X_OK) == 0 else {
                    throw DiskError.notWritable(path)
                }
                labels[path] = label
            } catch  where listed.contains(path) {
                throw ValidationError(
                    "\(error). To convert the daemon without this disk, delete it from "
                        + "\(Setting.disks.name); ingestd disks add can attach it later")
            } catch {
                print(
                    "warning: skipping the disk \(path); if it returns, run: ingestd disks add \(path)"
                )
            }
        }
        return labels
    }

    /// What `--tls` has to create; `nil` if the daemon has it already.
    private func missingCredentials(_ values: SettingValues) throws -> APICredentials? {
        guard !tls.isEmpty else { return nil }
        let credentials = try APICredentials(addresses: tls, directory: data.directory)
        let (certificate, tokens) = (values.text(.tlsCertificate), values.text(.tokenFile))
        if certificate.isEmpty, tokens.isEmpty {
            try credentials.checkFilesAreNew()
            return credentials
        }
        // An interrupted attempt has saved the settings, which precede the files.
        if tokens == credentials.settings[Setting.tokenFile.name],
            try FileSystem.loadStatus(tokens) == nil
        {
            return credentials
        }
        let issued = try IssuedCertificate(in: data.directory, configuredPath: certificate)
        guard Set(credentials.certifiedHosts).isSubset(of: issued?.certificate.hosts ?? []) else {
            throw ValidationError(
                "--tls would replace this daemon's certificate or tokens; omit it. ingestd tls renew "
                    + "adds names to a certificate that init has created")
        }
        return nil
    }

    private func changedSettings(_ values: SettingValues, _ credentials: APICredentials?) throws
        -> [String: String]
    {
        var settings = chosenSettings.merging(credentials?.settings ?? [:]) { $1 }
        if host == nil, values.text(.hostTag).isEmpty {
            settings[Setting.hostTag.name] = defaultHost(in: values)
        }
        // A standalone daemon implies it, and its erasure codes depend on it.
        if try values.failureDomain() == nil {
            settings[Setting.failureDomain.name] = FailureDomain.disk.rawValue
        }
        return settings
    }

    // MARK: Write and report

    private func saveProgress(_ conversion: ClusterFile.Conversion) throws {
        var file = ClusterFile()
        file.conversion = conversion
        try file.save(to: data.directory)
    }

    private func report(_ keyring: ClusterKeyring, settings: [String: String], disks: [String])
        throws
    {
        let directory = data.directory
        let values = try loadValues()
        print("converted \(directory); its data, tokens and open uploads stay")
        printSecret(keyring)
        for (name, value) in settings.sorted(by: <) {
            print("set \(name): \(value) in \(data.configurationFile)")
        }
        let storesShards = try !NoShardsMarker(in: directory).exists
        print(try Self.describeRedundancy(values, on: disks + (storesShards ? [directory] : [])))
        let issued = try IssuedCertificate(
            in: directory, configuredPath: values.text(.tlsCertificate))
        if let issued, try !APIAuthority(keyring.current).hasSigned(issued.certificate) {
            print(
                "note: servers that join get another CA than this one has; to share theirs, run "
                    + "ingestd tls renew, and give every client \(issued.authorityPath)")
        }
        print("start: ingestd --data \(directory)")
        print("then take a new backup, and on each other server, with a copy of the secret file:")
        print("  ingestd init --data DIR --join HOST:PORT --secret-file cluster.secret")
    }
}
