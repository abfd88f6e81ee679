import IngestAPI
import Multiformats
import Pinset
import UploadService

/// The health report for a token that is restricted to datasets: the condition of those datasets,
/// whether uploads are accepted, and what fits.
///
/// It copies the observations that such a token may see, and takes no issue or note from the
/// cluster's report. Those name other datasets, and commands that need an admin.
struct RestrictedHealth {
    /// What depends on the token.
    struct Visible: Sendable {
        var roots = RootSurvey()
        var drafts = DraftSurvey()
        var ambiguousNames: [String] = []
        var mismatches: [ProtectionSurvey.Mismatch] = []
        /// Some of its data is compressed, which the observer cannot read.
        var lacksDecompression = false
        var quota: RemainingQuota?
        /// What holds the quota if that is used up, and otherwise the space.
        var idleData = IdleData()
    }

    private let model: HealthModel
    private let visible: Visible
    /// Some of its shards wait for space. The missing amount would reveal the size of other data.
    private let awaitsSpace: Bool

    private var observed: HealthObservations { model.observed }

    init(_ cluster: HealthObservations, visible: Visible) {
        var allowed = HealthObservations(observer: cluster.observer, members: cluster.members)
        allowed.attachedDisks = cluster.attachedDisks
        allowed.probes = cluster.probes
        allowed.clusterVersion = cluster.clusterVersion
        allowed.hasQuorum = cluster.hasQuorum
        allowed.etcdStorage = cluster.etcdStorage
        allowed.isReadOnly = cluster.isReadOnly
        allowed.placementFailure = cluster.placementFailure
        allowed.capacity = cluster.capacity?.restricted(to: visible.quota)
        allowed.failureDomain = cluster.failureDomain
        allowed.automaticRedundancy = cluster.automaticRedundancy
        allowed.protection.mismatches = visible.mismatches
        allowed.roots = visible.roots
        allowed.drafts = visible.drafts
        model = HealthModel(allowed)
        self.visible = visible
        awaitsSpace =
            cluster.protection.shortfall != nil && visible.roots.shards.underReplicated > 0
    }

    var report: HealthReport {
        let issues = (dataIssues + protectionIssues + compressionIssues + uploadIssues).sorted {
            $0.code.severity > $1.code.severity
        }
        var report = HealthReport(
            health: (issues.first?.code.severity ?? .healthy).rawValue, quorum: observed.hasQuorum,
            clusterVersion: observed.clusterVersion, issues: issues.map(\.document),
            notes: model.growthNotes + nameNotes,
            roots: visible.roots.rootCounts, shards: .init(visible.roots.shards), voters: nil)
        report.isRestricted = true
        report.toleratedFailures = visible.roots.toleratedFailures.map { ToleratedFailures($0) }
        report.drafts = visible.drafts.counts
        report.capacity = observed.capacity
        report.automaticRedundancy = observed.automaticRedundancy
        report.summary = model.summary(of: issues)
        if visible.quota?.isUsedUp == true || isDataDirectoryFull {
            report.summary?.uploads = .init("rejected", isCritical: true)
        }
        return report
    }

    private var nameNotes: [String] {
        guard let finding = HealthModel.finding(forAmbiguous: visible.ambiguousNames) else {
            return []
        }
        return ["\(finding); select one with --owner, or ask an operator to rename the others"]
    }

    // MARK: Data

    private var dataIssues: [HealthIssue] {
        let repair =
            "the data is readable; if repair does not restore its protection, tell an operator\(outage)"
        var underReplicated = shardIssue(
            .underReplicated, \.underReplicated, "under-replicated", remedy: repair)
        if observed.offlineHolders.isEmpty,
            let cause = protectionIssues.first(where: \.explainsOthers)
        {
            underReplicated?.remedy = cause.document.remedy
            underReplicated?.isIndependent = false
        }
        return [
            shardIssue(
                .shardsLost, \.lost, "without an intact replica or enough fragments",
                remedy: "tell an operator, and add the data again from its source; "
                    + "`ingest-cli status NAME --lost` lists the lost files"),
            shardIssue(
                .shardsOffline, \.offline, "unreadable",
                remedy: "tell an operator\(outage); `ingest-cli status NAME --files` lists the "
                    + "files that cannot be read"),
            underReplicated,
            shardIssue(.misplaced, \.misplaced, "misplaced", remedy: repair),
        ].compactMap(\.self)
    }

    private var protectionIssues: [HealthIssue] {
        guard awaitsSpace else { return model.mismatchIssues }
        let shortfall = HealthIssue(
            code: .unprotected, message: "capacity is missing to protect older data",
            remedy: "\(waysToFreeSpace), or ask an operator for more capacity; uploads continue "
                + "meanwhile")
        return [shortfall] + model.mismatchIssues
    }

    private func shardIssue(
        _ code: HealthIssue.Code, _ count: (ShardCensus) -> Int, _ condition: String, remedy: String
    ) -> HealthIssue? {
        let roots = visible.roots.unhealthy.filter { count($0.shards) > 0 }
        let drafts = visible.drafts.unhealthy.filter { count($0.shards) > 0 }
        guard !roots.isEmpty || !drafts.isEmpty else { return nil }
        return HealthIssue(
            code: code, message: "\(count(visible.roots.shards).counting("shard")) \(condition)",
            remedy: remedy, roots: roots.map { NamedRoot(cid: $0.cid.description, name: $0.name) },
            drafts: drafts.map(\.label), isIndependent: true)
    }

    /// Continues `tell an operator`, such as ` that two and one:/mnt/d3 are offline`.
    private var outage: String {
        let disks = observed.attachedDisks.filter {
            $0.disk?.fault != nil && !model.offline.contains($0.owner)
        }
        let names = (Array(model.offline) + disks.map(\.peer)).map(model.label).sorted()
        guard !names.isEmpty else { return "" }
        let planned = observed.members.filter(\.isInMaintenance).map(\.peer)
        let isPlanned = disks.isEmpty && model.offline.isSubset(of: planned)
        return " that \(CapacityDocument.list(names)) \(names.count == 1 ? "is" : "are") offline"
            + (isPlanned ? " for maintenance" : "")
    }

    private var compressionIssues: [HealthIssue] {
        guard visible.lacksDecompression else { return [] }
        return [
            HealthIssue(
                code: .compressionUnavailable,
                message:
                    "server \(model.label(observed.observer)) lacks the library for compressed data",
                remedy: "use another server, and tell an operator", peers: [observed.observer])
        ]
    }

    // MARK: Uploads

    private var uploadIssues: [HealthIssue] {
        var issues: [HealthIssue] = []
        func add(_ code: HealthIssue.Code, _ message: String, remedy: String = "tell an operator") {
            issues.append(HealthIssue(code: code, message: message, remedy: remedy))
        }
        if !observed.hasQuorum {
            add(
                .noQuorum, "this server has no quorum, so it rejects writes",
                remedy: "use another server, or tell an operator\(outage)")
        }
        if observed.etcdStorage.isFull {
            add(.etcdFull, "the cluster's log is full, so writes are rejected")
        }
        if observed.isReadOnly {
            add(.readOnly, "the cluster is read-only", remedy: "ask an operator to allow writes")
        }
        if let failure = observed.placementFailure, observed.hasQuorum {
            let uploads = failure.sparesSmallUploads ? "large uploads" : "uploads"
            add(
                .noCapacity,
                "\(uploads) with default options are rejected for lack of "
                    + (failure.lacksSpace ? "free space" : "servers or disks"),
                remedy: failure.lacksSpace
                    ? "\(waysToFreeSpace), or ask an operator for more capacity"
                    : "tell an operator\(outage)")
        }
        if isDataDirectoryFull {
            add(
                .noCapacity, "this server's data directory is full, so it rejects uploads",
                remedy: "use another server, and tell an operator")
        }
        if visible.quota?.isUsedUp == true {
            add(
                .noCapacity, "uploads are rejected because the quota is used up",
                remedy: "\(waysToFreeSpace), or ask an operator for a larger quota")
        }
        return issues
    }

    private var isDataDirectoryFull: Bool {
        observed.capacity?.limit == CapacityDocument.Limit.dataDirectory.rawValue
    }

    private var waysToFreeSpace: String {
        (visible.idleData.text.map { "\($0); otherwise " } ?? "")
            + "remove the versions and drafts that your team no longer needs"
    }
}

extension RestrictedHealth.Visible {
    /// - Parameter survey: Of the roots and drafts that the token may see.
    init(
        _ survey: RootSurvey, userDraftCount: Int, of cluster: HealthObservations,
        for token: TokenRecord, in state: PinsetState
    ) {
        // The token has the read scope, with which only the name decides.
        func isVisible(_ name: String) -> Bool { token.maySee(name: name, owner: nil) }
        roots = survey
        drafts = DraftSurvey(survey, userDraftCount: userDraftCount, in: state)
        ambiguousNames = cluster.ambiguousNames?.filter(isVisible) ?? []
        mismatches = cluster.protection.mismatches.compactMap { mismatch in
            var own = mismatch
            own.datasetNames = mismatch.datasetNames.filter(isVisible)
            own.plainPinCount = 0
            return own.datasetNames.isEmpty ? nil : own
        }
        lacksDecompression =
            cluster.unreadableCompressedData?.names.contains(where: isVisible) == true
        quota = RemainingQuota(of: token, in: state)
    }
}
