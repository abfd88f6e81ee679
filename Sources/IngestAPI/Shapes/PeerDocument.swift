/// A peer as `GET /id` and `GET /peers` show it: ipfs-cluster's fields, and ours for storage.
package struct PeerDocument: Equatable, Sendable, Codable {
    package var id: String
    /// HOST:PORT of the peer port.
    package var addresses: [String]
    package var clusterPeers: [String]
    package var clusterPeersAddresses: [String]
    package var version: String
    package var commit: String
    package var rpcProtocolVersion: String
    package var error: String
    package var ipfs: IPFS
    package var peername: String
    /// Nil for a peer whose storage is not known.
    package var storage: Storage?
    /// Whether the peer votes in etcd; `nil` if that is unknown or peers do not manage etcd.
    package var isVoter: Bool?
    /// `true` if the peer is excluded from voting, and otherwise absent.
    package var isDemoted: Bool?
    package var maintenanceUntil: WallTime?
    /// The quota of the caller's owner, and what counts against it. Only in `GET /id`.
    package var quotaBytes: UInt64?
    package var quotaUsedBytes: UInt64?

    /// Where ipfs-cluster shows the IPFS daemon behind a peer. There is none here.
    package struct IPFS: Equatable, Sendable, Codable {
        package var addresses: [String] = []
        package var error = ""

        package init() {}
    }

    /// What placement knows of a peer, in bytes of files.
    package struct Storage: Equatable, Sendable, Codable {
        package var capacityBytes: UInt64
        package var usedBytes: UInt64
        package var reservedBytes: UInt64
        /// Free bytes of the disk that it keeps out of its capacity; nil where that is not known.
        package var headroomBytes: UInt64?
        package var zone: String?
        package var host: String?
        /// `up`, `draining` or `down`.
        package var state: String
        /// Whether everything on a draining peer has its copies elsewhere, so that it can be removed; `nil` for others.
        package var isSpare: Bool?
        /// The disks whose sizes are summed here; absent for a peer that has only its data directory.
        package var disks: Int?
        /// How many of them have a fault; absent if none has.
        package var failedDisks: Int?
        /// The unused capacity of those, which is not free; absent if none has a fault.
        package var unavailableBytes: UInt64?

        /// What new shards could take.
        package var freeBytes: UInt64 {
            let taken = usedBytes &+ reservedBytes &+ (unavailableBytes ?? 0)
            return capacityBytes > taken ? capacityBytes - taken : 0
        }

        private enum CodingKeys: String, CodingKey {
            case zone, host, state, disks
            case failedDisks = "failed_disks"
            case unavailableBytes = "unavailable_bytes"
            case isSpare = "spare"
            case capacityBytes = "capacity_bytes"
            case usedBytes = "used_bytes"
            case reservedBytes = "reserved_bytes"
            case headroomBytes = "headroom_bytes"
        }

        package init(
            capacityBytes: UInt64, usedBytes: UInt64, reservedBytes: UInt64,
            headroomBytes: UInt64? = nil, zone: String? = nil, host: String? = nil,
            state: String = "up", isSpare: Bool? = nil
        ) {
            self.capacityBytes = capacityBytes
            self.usedBytes = usedBytes
            self.reservedBytes = reservedBytes
            self.headroomBytes = headroomBytes
            self.zone = zone
            self.host = host
            self.state = state
            self.isSpare = isSpare
        }
    }

    private enum CodingKeys: String, CodingKey {
        case id, addresses, version, commit, error, ipfs, peername, storage
        case isVoter = "voter"
        case quotaBytes = "quota_bytes"
        case quotaUsedBytes = "quota_used_bytes"
        case isDemoted = "demoted"
        case maintenanceUntil = "maintenance_until"
        case clusterPeers = "cluster_peers"
        case clusterPeersAddresses = "cluster_peers_addresses"
        case rpcProtocolVersion = "rpc_protocol_version"
    }

    package init(
        id: String, peername: String, version: String, commit: String = "",
        addresses: [String] = [], clusterPeers: [String] = [],
        clusterPeersAddresses: [String] = [], rpcProtocolVersion: String = "", error: String = "",
        storage: Storage? = nil
    ) {
        self.id = id
        self.addresses = addresses
        self.clusterPeers = clusterPeers
        self.clusterPeersAddresses = clusterPeersAddresses
        self.version = version
        self.commit = commit
        self.rpcProtocolVersion = rpcProtocolVersion
        self.error = error
        ipfs = IPFS()
        self.peername = peername
        self.storage = storage
    }
}

/// The answer of `GET /version`.
package struct VersionDocument: Equatable, Sendable, Codable {
    package var version: String

    package init(version: String) {
        self.version = version
    }
}

/// The answer of `POST /api/v0/version`, which Kubo's client asks for before anything else.
package struct KuboVersionDocument: Equatable, Sendable, Codable {
    /// Whose requests are understood: since 0.23, clients encode paths.
    package var version = "0.40.1"
    package var commit = ""
    package var repository = "18"
    package var system = ""
    package var golang = ""

    private enum CodingKeys: String, CodingKey {
        case version = "Version"
        case commit = "Commit"
        case repository = "Repo"
        case system = "System"
        case golang = "Golang"
    }

    package init() {}
}

/// The answer of `GET /state/digest`: equal on all peers that have applied as much.
package struct StateDigestDocument: Equatable, Sendable, Codable {
    /// The place in the log, in decimal.
    package var appliedIndex: String
    /// SHA-256 over all rows of the state, in hexadecimal.
    package var digest: String

    package enum CodingKeys: String, CodingKey {
        case appliedIndex = "applied_index"
        case digest
    }

    package init(appliedIndex: String, digest: String) {
        self.appliedIndex = appliedIndex
        self.digest = digest
    }
}

/// The response of `POST /peers/{id}/maintenance`.
package struct MaintenanceDocument: Equatable, Sendable, Codable {
    package var until: WallTime

    package init(until: WallTime) {
        self.until = until
    }
}

/// The answer of `GET /peers/{id}/safe-to-stop`.
package struct SafeToStop: Equatable, Sendable, Codable {
    package var isSafe: Bool
    /// Roots that nobody could read whole without the peer.
    package var unreadableRoots: [String]
    /// Uploads that it takes at the moment.
    package var openUploads: Int
    /// Enough voters remain to go on writing.
    package var keepsQuorum: Bool
    /// Peers whose part of the log (etcd) does not run; `nil` from a service that does not tell.
    package var votersDown: [String]?
    /// The names of `unreadableRoots` by CID; absent in responses of older daemons.
    package var rootNames: [String: String]?
    /// As `DRAFT of DATASET`; absent in responses of older daemons.
    package var unreadableDrafts: [String]?
    /// Absent in responses of older daemons.
    package var refusedUploads: [RefusedUploads]?

    /// A policy whose new uploads can be placed now, but not without the peers.
    package struct RefusedUploads: Equatable, Sendable, Codable {
        package var redundancy: String
        /// Whether it is the responding peer's default.
        package var isDefault: Bool
        package var datasets: [String]

        private enum CodingKeys: String, CodingKey {
            case redundancy, datasets
            case isDefault = "default"
        }

        package init(redundancy: String, isDefault: Bool, datasets: [String]) {
            self.redundancy = redundancy
            self.isDefault = isDefault
            self.datasets = datasets
        }
    }

    package enum CodingKeys: String, CodingKey {
        case isSafe = "safe"
        case unreadableRoots = "unreadable_roots"
        case unreadableDrafts = "unreadable_drafts"
        case refusedUploads = "refused_uploads"
        case openUploads = "open_uploads"
        case keepsQuorum = "keeps_quorum"
        case rootNames = "root_names"
        case votersDown = "voters_down"
    }

    package init(
        isSafe: Bool, unreadableRoots: [String], openUploads: Int, keepsQuorum: Bool,
        votersDown: [String]
    ) {
        self.isSafe = isSafe
        self.unreadableRoots = unreadableRoots
        self.openUploads = openUploads
        self.keepsQuorum = keepsQuorum
        self.votersDown = votersDown
    }
}
