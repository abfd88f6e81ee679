import IngestAPI
import Multiformats
import Pinset

/// One finding of the health model.
struct HealthIssue {
    /// The raw values appear in reports and metric labels.
    enum Code: String, CaseIterable {
        case noQuorum = "no_quorum"
        case etcdFull = "etcd_full"
        case etcdCompactionRefused = "etcd_compaction_refused"
        case shardsLost = "shards_lost"
        case shardsOffline = "shards_offline"
        case underReplicated = "under_replicated"
        case misplaced
        case unprotected
        case corruptReplicas = "corrupt_replicas"
        case rootRecordsMissing = "root_records_missing"
        case compressionUnavailable = "compression_unavailable"
        case peerDown = "peer_down"
        case peerUnreachable = "peer_unreachable"
        case diskFailed = "disk_failed"
        case diskRejected = "disk_rejected"
        case tooFewVoters = "too_few_voters"
        case voterUnreachable = "voter_unreachable"
        case votersOnOneHost = "voters_on_one_host"
        case clockSkew = "clock_skew"
        case clusterTimeAhead = "cluster_time_ahead"
        case clockJumped = "clock_jumped"
        case unrecoveredData = "unrecovered_data"
        case drainStalled = "drain_stalled"
        case nearlyFull = "nearly_full"
        case noCapacity = "no_capacity"
        case readOnly = "read_only"
        case tokenFileInvalid = "token_file_invalid"
        case certificateExpired = "certificate_expired"
        case certificateExpiring = "certificate_expiring"

        var severity: Health {
            switch self {
            case .noQuorum, .etcdFull, .shardsLost, .shardsOffline: .unavailable
            default: .degraded
            }
        }

        /// The issues that can bring this one about, the most likely first.
        var causes: [Code] {
            let peers: [Code] = [.peerDown, .peerUnreachable]
            return switch self {
            case .noQuorum, .tooFewVoters: peers
            case .shardsOffline, .noCapacity: peers + [.diskFailed]
            case .underReplicated:
                peers + [.diskFailed, .corruptReplicas, .unprotected, .noCapacity]
            case .misplaced: peers + [.diskFailed, .corruptReplicas, .noCapacity]
            case .rootRecordsMissing: [.diskFailed]
            case .corruptReplicas: [.shardsLost]
            case .nearlyFull: [.noCapacity]
            default: []
            }
        }
    }

    var code: Code
    var message: String
    /// Leads up to `command`, if there is one.
    var remedy: String
    /// The next step, which must neither delete data nor stop uploads.
    var command: String?
    var peers: [PeerID] = []
    /// The affected holders. The disks among them are reported, and their peers belong in `peers`.
    var holders: [PeerRecord] = []
    var roots: [NamedRoot] = []
    /// Labels of drafts.
    var drafts: [String] = []
    /// It has its own cause, whatever else has failed.
    var isIndependent = false
    /// Whether it can be the cause of the issues whose `causes` list its code.
    var explainsOthers = true

    /// The issue as reported, with the first roots and drafts appended to its message.
    var document: HealthReport.Issue {
        let sorted = roots.sorted()
        var affected: [String] = []
        if !roots.isEmpty {
            affected.append("\(roots.count.counting("root")): \(NamedRoot.list(sorted, limit: 5))")
        }
        if !drafts.isEmpty { affected.append(DraftSurvey.text(drafts, limit: 5)) }
        var issue = HealthReport.Issue(
            code: code.rawValue, severity: code.severity.rawValue,
            message: message + affected.map { " in \($0)" }.joined(separator: ", and"),
            remedy: remedy + (command.map { " `\($0)`" } ?? ""), peers: peers.map(\.description),
            roots: Array(sorted.prefix(100)))
        let disks = holders.compactMap { DiskReference($0) }
        if !disks.isEmpty { issue.disks = disks }
        if !drafts.isEmpty { issue.drafts = Array(drafts.prefix(100)) }
        return issue
    }
}
