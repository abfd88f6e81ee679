import Pinset

/// What a peer tells who wants to join.
package struct ClusterInfo: Codable, Sendable {
    package struct Member: Codable, Sendable {
        package var name: String
        package var address: String
        package var isUp: Bool

        package init(_ record: PeerRecord) {
            name = record.name
            address = record.addresses.first ?? ""
            isUp = record.status == .up
        }

        private enum CodingKeys: String, CodingKey {
            case name, address
            case isUp = "up"
        }
    }

    /// The fingerprint of the cluster's secret.
    package var cluster: String
    /// The newest format of commands and state that peers of the cluster write.
    package var stateFormat: UInt64
    /// The peer's clock, in milliseconds.
    package var time: UInt64
    /// The milliseconds of `time` that the peer does not trust; releases up to 0.3.0 do not report it.
    package var clockLag: Int64?
    /// Client URLs of etcd's voters.
    package var endpoints: [String]
    /// Peers run these members themselves.
    package var isManaged: Bool
    /// The member's cluster.copies; `nil` for `auto`.
    package var copies: Int?
    /// The operator has set `copies`. Releases up to 0.9.0 omit this, and report their default of 1.
    package var areCopiesChosen: Bool?
    /// The member's cluster.erasure; releases up to 0.3.0 do not report it.
    package var erasure: String?
    /// `disk` if that is the cluster's failure domain; releases up to 0.3.0 do not report it.
    package var failureDomain: String?
    /// Releases up to 0.2.0 do not report it.
    package var disk: DiskStatus?
    /// The peer serves nothing else yet. Releases up to 0.4.0 do not report it.
    package var isStarting: Bool?
    /// Releases up to 0.6.0 do not report them.
    package var otherMembers: [Member]?
    /// For each trusted secret, its fingerprint and that of its S3 key. Releases up to 0.9.0 omit it.
    package var s3Keys: [String: String]?

    package init(cluster: String, endpoints: [String], isManaged: Bool) {
        self.cluster = cluster
        stateFormat = PinsetState.formatVersion
        time = LogTime.wallClock().millisecondsSinceEpoch
        self.endpoints = endpoints
        self.isManaged = isManaged
    }

    package enum CodingKeys: String, CodingKey {
        case cluster, time, endpoints, copies, erasure, disk
        case areCopiesChosen = "copies_chosen"
        case clockLag = "clock_lag"
        case stateFormat = "state_format"
        case failureDomain = "failure_domain"
        case isManaged = "managed"
        case isStarting = "starting"
        case otherMembers = "other_members"
        case s3Keys = "s3_keys"
    }

    /// Clocks may differ by so much; log times and certificates are read with this in mind.
    private static let clockTolerance: UInt64 = 60_000

    /// Refuses what would go wrong later.
    package func check(cluster own: String, now: LogTime) throws(JoinError) {
        guard cluster == own else { throw .foreignCluster(found: cluster, expected: own) }
        guard isManaged else { throw .notManaged }
        guard stateFormat >= PinsetState.formatVersion else {
            throw .tooNew(own: PinsetState.formatVersion, cluster: stateFormat)
        }
        guard stateFormat <= UInt64(ClusterVersion.newest) else {
            throw .tooOld(own: UInt64(ClusterVersion.newest), cluster: stateFormat)
        }
        let own = now.millisecondsSinceEpoch
        let difference = max(own, time) - min(own, time)
        guard difference <= Self.clockTolerance else {
            throw .clock(seconds: Int(difference / 1000), isAhead: own > time)
        }
    }
}

/// Why a peer does not join.
package enum JoinError: Error, Equatable, CustomStringConvertible {
    case foreignCluster(found: String, expected: String)
    case otherS3Key
    case notManaged
    case tooNew(own: UInt64, cluster: UInt64)
    case tooOld(own: UInt64, cluster: UInt64)
    case clock(seconds: Int, isAhead: Bool)
    case etcdVersion(own: String, cluster: String)

    package var description: String {
        switch self {
        case .foreignCluster(let found, let expected):
            """
            that server belongs to cluster \(found), but the local secret is for cluster \
            \(expected)
            """
        case .otherS3Key:
            """
            this server would have other S3 keys than that server, because their secret files differ \
            in the line that begins with "s3"; copy that server's whole cluster.secret
            """
        case .notManaged:
            """
            that cluster uses an external etcd; set cluster.etcd and cluster.secret-file instead \
            of using --join
            """
        case .tooNew(let own, let cluster):
            """
            this ingestd writes state format \(own), but the cluster supports formats up to \
            \(cluster); upgrade the cluster's servers first
            """
        case .tooOld(let own, let cluster):
            """
            the cluster writes state format \(cluster), but this ingestd supports formats up to \
            \(own); upgrade this server
            """
        case .etcdVersion(let own, let cluster):
            """
            this machine has etcd \(own), which cannot join a cluster running etcd \(cluster); \
            install etcd \(cluster) and retry
            """
        case .clock(let seconds, let isAhead):
            """
            this machine's clock is \(seconds) s \(isAhead ? "ahead of" : "behind") the \
            cluster's; synchronize it (timedatectl set-ntp true) and retry
            """
        }
    }
}
