import ClusterCore
import EtcdClient
import Foundation
import Glibc
import Multiformats
import PeerTransport
import Pinset
import PosixIO
import ReplicatedLog

/// How this peer's own etcd is run.
package struct EtcdSettings: Sendable {
    /// The data directory of the peer.
    package var dataDirectory: String
    /// Its ID names the member.
    package var peer: PeerID
    /// Keeps members of different clusters apart.
    package var token: String
    /// HOST:PORT to listen on for daemons, and for other members.
    package var clientAddress: String
    package var memberAddress: String
    /// URLs at which others reach these.
    package var clientURL: String
    package var memberURL: String
    package var quotaByteCount: Int
    /// In PEM.
    package var authority: String
    package var certificate: String
    package var key: String

    package init(
        dataDirectory: String, peer: PeerID, token: String, clientAddress: String,
        memberAddress: String, advertisedHost: String, quotaByteCount: Int,
        credentials: PeerCredentials
    ) {
        func url(_ address: String) -> String {
            "https://\(advertisedHost.asURLHost):\(address[address.index(after: address.lastIndex(of: ":")!)...])"
        }
        self.dataDirectory = dataDirectory
        self.peer = peer
        self.token = token
        self.clientAddress = clientAddress
        self.memberAddress = memberAddress
        clientURL = url(clientAddress)
        memberURL = url(memberAddress)
        self.quotaByteCount = quotaByteCount
        authority = credentials.authorityPEM
        certificate = credentials.certificatePEM
        key = credentials.keyPEM
    }

    package var name: String { peer.description }
    package var directory: String { dataDirectory + "/etcd" }
    package var space: EtcdSpace { EtcdSpace(directory: directory) }
    private var memberName = "data"
    /// The ports that `hidden` has selected. Keep the settings until the member listens.
    private var reservedPorts: [PortReservation] = []
    private var memberDirectory: String { directory + "/" + memberName }
    var walDirectory: String { memberDirectory + "/member/wal" }

    /// Whether a member has begun here. etcd puts its log in place whole, by renaming it.
    var hasData: Bool {
        get throws { try FileSystem.loadStatus(walDirectory) != nil }
    }

    /// Processes that ran a member in this very directory since the machine was started. They have ended:
    /// the lock on the data directory keeps others out of it, and its copies are other directories. None
    /// where that cannot be told; the member then waits for their leases to end.
    var formerLives: [ProcessNonce] {
        guard let place, let note = try? FileSystem.loadFile(placePath) else { return [] }
        let lines = String(decoding: note, as: UTF8.self).split(separator: "\n").map(String.init)
        guard lines.first == place else { return [] }
        return lines.dropFirst().compactMap(ProcessNonce.init(text:))
    }

    /// As many as may be killed one right after the other.
    private static let formerLimit = 16

    /// Notes whose process runs a member here.
    private func savePlace(of process: ProcessNonce) throws {
        guard let place else { return }
        let lives = formerLives.filter { $0 != process }.suffix(Self.formerLimit) + [process]
        let text = ([place] + lives.map(\.text)).joined(separator: "\n")
        try FileSystem.saveFile(placePath, Array(text.utf8), permissions: 0o600)
    }

    private var placePath: String { directory + "/place" }

    /// Tells the directory from its copies, for as long as the kernel runs; `nil` where it does not say.
    private var place: String? {
        guard let status = try? FileSystem.loadStatus(directory),
            let boot = try? String(
                contentsOfFile: "/proc/sys/kernel/random/boot_id", encoding: .utf8)
        else { return nil }
        return "\(boot.trimmingCharacters(in: .newlines)) \(status.device) \(status.inode)"
    }

    /// Removes what a member had that is one no longer.
    func removeData() throws {
        try FileSystem.removeTree(memberDirectory)
    }

    /// Puts what a member has, if it has anything, where no member finds it.
    func setDataAside() throws {
        guard try FileSystem.loadStatus(memberDirectory) != nil else { return }
        let time = LogTime.wallClock().millisecondsSinceEpoch
        try FileSystem.rename(memberDirectory, to: directory + "/data.former-\(time)")
    }

    /// The member where no ordinary start finds it, so that half of a recovery does not go on as the one that others
    /// know. Also that of a recovery which was cut short.
    ///
    /// - Throws: `EtcdProcessError.noData` when there is none.
    func movedForRecovery() throws -> EtcdSettings {
        var moved = self
        moved.memberName = "data.recovering"
        if try hasData {
            try moved.setDataAside()
            try FileSystem.rename(memberDirectory, to: moved.memberDirectory)
        }
        guard try moved.hasData else { throw EtcdProcessError.noData(directory) }
        return moved
    }

    /// The same member where nobody looks for it: at other ports.
    func hidden() throws -> EtcdSettings {
        var hidden = self
        func move(_ address: inout String, _ url: inout String) throws -> PortReservation {
            let reservation = try PortReservation()
            address = address[..<address.lastIndex(of: ":")!] + ":\(reservation.port)"
            url = url[..<url.lastIndex(of: ":")!] + ":\(reservation.port)"
            return reservation
        }
        let clientPort = try move(&hidden.clientAddress, &hidden.clientURL)
        let memberPort = try move(&hidden.memberAddress, &hidden.memberURL)
        hidden.reservedPorts = [clientPort, memberPort]
        return hidden
    }

    /// Makes what a member had, which must have ended, the beginning of another etcd, with an ID of its own: the
    /// former members, should they come back, are strangers to it. What it had is put aside.
    ///
    /// - Parameters:
    ///   - former: From `movedForRecovery`.
    ///   - program: From `EtcdProgram.restorer`.
    func beginAnother(from former: EtcdSettings, by program: EtcdProgram) async throws {
        let new = directory + "/data.new"
        try FileSystem.removeTree(new)
        let output = try output.openForAppending()
        let child = try await program.start(
            [
                "snapshot", "restore", former.memberDirectory + "/member/snap/db",
                "--skip-hash-check",
                "--data-dir", new, "--name", name, "--initial-cluster", "\(name)=\(memberURL)",
                "--initial-cluster-token", "\(token)-\(UInt64.random(in: 0 ... .max))",
                "--initial-advertise-peer-urls", memberURL,
            ], output: output)
        guard try await child.end() == .exited(0) else {
            throw EtcdProcessError.restoreFailed(program: program.path, output: lastWords)
        }
        try FileSystem.rename(new, to: memberDirectory)
        try former.setDataAside()
    }

    /// Removes all there is of a member, if there is any.
    package func forget() throws {
        try FileSystem.removeTree(directory)
    }

    /// How a member comes to be.
    enum Beginning {
        /// The only member of a new etcd.
        case new
        /// One that the others have added. `members` are their names and URLs, with its own.
        case joining(members: [(name: String, url: String)])
        /// It has data.
        case again
        /// It has data, and the other members are gone for good.
        case alone
    }

    /// Starts the member.
    func start(_ beginning: Beginning, by process: ProcessNonce) async throws
        -> ChildProcess
    {
        guard let program = EtcdProgram("etcd") else { throw EtcdProcessError.notInstalled }
        try FileSystem.makeDirectory(directory, permissions: 0o700)
        let files = [("ca.pem", authority), ("cert.pem", certificate), ("key.pem", key)]
        for (name, text) in files {
            try FileSystem.saveFile(
                directory + "/" + name, Array(text.utf8), permissions: 0o600)
        }
        try savePlace(of: process)
        let output = try output.openNew()
        // A program that reports no version fails or hangs when it is started, which is reported.
        let version = try? await program.version()
        return try await program.start(
            arguments(beginning) + [Self.addressCheckFlag(for: version)], output: output)
    }

    /// Stops etcd from comparing a member's source address with its certificate, which fails
    /// behind NAT, on secondary addresses and with stale DNS. The cluster's CA authenticates members.
    static func addressCheckFlag(for version: EtcdVersion?) -> String {
        let isStable = version.map { $0 >= EtcdVersion(major: 3, minor: 6) } ?? false
        return (isStable ? "--" : "--experimental-") + "peer-skip-client-san-verification"
    }

    var output: EtcdOutput { EtcdOutput(path: directory + "/log") }

    private func arguments(_ beginning: Beginning) -> [String] {
        var arguments = [
            "--name", name, "--data-dir", memberDirectory,
            "--listen-client-urls", "https://" + clientAddress,
            "--advertise-client-urls", clientURL,
            "--listen-peer-urls", "https://" + memberAddress,
            "--initial-advertise-peer-urls", memberURL,
            "--initial-cluster-token", token,
            "--quota-backend-bytes", String(quotaByteCount),
            // Revisions; what was trimmed from the log is gone with them.
            "--auto-compaction-mode", "revision", "--auto-compaction-retention", "10000",
            "--snapshot-count", "10000", "--client-cert-auth", "--peer-client-cert-auth",
            // Each commit of the backend takes two syncs. The write-ahead log makes commands durable.
            // The limit bounds the uncommitted changes, which every read copies.
            "--backend-batch-interval", "10s", "--backend-batch-limit", "256",
            // Heartbeats are most of an idle cluster's work. The election timeout remains 1 s.
            "--heartbeat-interval", "200",
            "--logger", "zap", "--log-level", "warn", "--log-outputs", "stderr",
        ]
        for prefix in ["--", "--peer-"] {
            arguments += [
                prefix + "trusted-ca-file", directory + "/ca.pem",
                prefix + "cert-file", directory + "/cert.pem",
                prefix + "key-file", directory + "/key.pem",
            ]
        }
        switch beginning {
        case .again: break
        case .alone: arguments.append("--force-new-cluster")
        case .new:
            arguments += [
                "--initial-cluster", "\(name)=\(memberURL)", "--initial-cluster-state", "new",
            ]
        case .joining(let members):
            let text = members.map { "\($0.name)=\($0.url)" }.joined(separator: ",")
            arguments += ["--initial-cluster", text, "--initial-cluster-state", "existing"]
        }
        return arguments
    }

    /// Whether the member exited because the leader knows that it once had entries which it lacks.
    var hasLostEntries: Bool {
        lastWords.contains("Was the raft log corrupted, truncated, or lost?")
    }

    /// Why the member ended, or else the last lines of its own log, for messages.
    var lastWords: String { output.lastWords }
}

package enum EtcdProcessError: Error, CustomStringConvertible {
    case notInstalled
    case noRestorer
    case restoreFailed(program: String, output: String)
    case unknownVersion(path: String, output: String)
    case othersAgree(String)
    case didNotStart(String, startedEmpty: Bool)
    case noData(String)

    package var description: String {
        switch self {
        case .notInstalled:
            """
            a cluster requires etcd, which was not found in PATH; install it (apt-get install \
            etcd-server) and disable its service (systemctl disable --now etcd), or set \
            cluster.etcd to use an external etcd
            """
        case .noRestorer:
            """
            recovery requires etcdutl (or etcdctl with etcd 3.4 or 3.5) in PATH; install it \
            (apt-get install etcd-client) and retry. Nothing was changed
            """
        case .restoreFailed(let program, let output):
            """
            \(program) snapshot restore failed: \(output). The etcd data is kept in \
            etcd/data.recovering; fix the error and rerun this command
            """
        case .unknownVersion(let path, let output):
            "\(path) --version reported no version (\(output)); check the etcd installation"
        case .othersAgree(let member):
            """
            the cluster still has quorum: the etcd member at \(member) has a leader. Start this \
            server to rejoin it, or stop all other servers before recovering from this one
            """
        case .noData(let directory):
            """
            no etcd data in \(directory): this server was not a voter. Recover on a voter or, if \
            none is left, add --from-state to recover from this server's applied state
            """
        case .didNotStart(let words, let startedEmpty):
            "etcd did not start: \(words)"
                + (startedEmpty
                    ? ""
                    : """
                    . Fix this error and retry. If the etcd data is unusable, recover on another \
                    voter or, if none is left, add --from-state to recover from this server's \
                    applied state
                    """)
        }
    }
}

extension String {
    /// A host as it appears before a port: an IPv6 address gets brackets.
    package var asURLHost: String { contains(":") ? "[\(self)]" : self }
}
