import EditService
import IngestAPI
import Multiformats
import Pinset
import ShardPlanner
import UploadService

extension CatalogEntry {
    init(_ dataset: Dataset, in state: PinsetState, with assessor: inout RootAssessor) {
        self.init(
            name: dataset.name,
            created: WallTime(milliseconds: dataset.createdAt.millisecondsSinceEpoch))
        id = dataset.isRemoved ? nil : dataset.id.rawValue
        owner = dataset.owner
        ownerName = state.ownerName(dataset.owner)
        policy = Policy(dataset.policy)
        if dataset.policy.redundancy.map(state.isAutomatic) == true { policy.isAutomatic = true }
        policy.allocations = state.owners(of: dataset.policy.allocations).map(\.description)
        (versions, removedVersions) = state.versionCount(of: dataset.id)
        lastVersion = dataset.lastNumber
        skippedVersions = dataset.gaps.map { [$0.lowerBound, $0.upperBound] }
        tags = state.tags(of: dataset.id)
        drafts = state.draftNames(of: dataset.id)
        let writes = state.drafts(of: dataset.id).filter { !$0.id.isTable }.flatMap(\.writes)
        if !writes.isEmpty {
            draftBytes = Int(clamping: writes.reduce(Int128(0)) { $0 + Int128($1.byteCount) })
        }
        guard let newest = state.version(.latest, of: dataset.id) else { return }
        latest = CatalogVersion(newest, in: state, with: &assessor)
        // The next add inherits them.
        latest?.cidOptions = state.cidOptions(of: newest)
    }
}

extension CatalogEntry.Usage {
    init(of dataset: DatasetID, in view: StateView) async throws {
        var survey = try await view.read { state in
            var survey = DatasetUsage(of: dataset, in: state)
            survey.advance(in: state)
            return survey
        }
        while !survey.isComplete {
            survey = try await view.read { [previous = survey] state in
                var survey = previous
                survey.advance(in: state)
                return survey
            }
        }
        self.init()
        newest = survey.byteCounts[.newest] ?? 0
        older = survey.byteCounts[.older] ?? 0
        drafts = survey.byteCounts[.drafts] ?? 0
        removed = survey.byteCounts[.removed] ?? 0
    }
}

extension PinsetState {
    /// The drafts that users see; `nil` if there is none.
    func draftNames(of dataset: DatasetID) -> [String]? {
        let names = userDrafts(of: dataset).map(\.id.name)
        return names.isEmpty ? nil : names
    }
}

extension CatalogEntry.Policy {
    fileprivate init(_ policy: DatasetPolicy) {
        self.init()
        redundancy = policy.redundancy.map { RedundancyDocument($0) }
        shardSize = policy.shardLimitByteCount.map { UInt64(clamping: $0) }
        compress = policy.compresses
        metadata = policy.metadata.dictionary
        autoCommitSeconds = policy.autoCommitDelay.map { Double($0) / 1000 }
        lockForSeconds = policy.lockDuration.map { Double($0) / 1000 }
        keepForSeconds = policy.undoWindow.map { Double($0) / 1000 }
        guard !policy.retention.isEmpty else { return }
        var rules = RetentionDocument()
        rules.keepLast = policy.retention.last
        rules.keepDaily = policy.retention.daily
        rules.keepWeekly = policy.retention.weekly
        rules.keepMonthly = policy.retention.monthly
        if policy.retention.hourly > 0 { rules.keepHourly = policy.retention.hourly }
        if policy.retention.within > 0 {
            rules.keepWithinSeconds = Double(policy.retention.within) / 1000
        }
        retention = rules
    }
}

extension CatalogVersion {
    /// `nil` for a plain pin, and once the root has been deleted.
    init?(_ claim: Claim, in state: PinsetState, with assessor: inout RootAssessor) {
        guard let version = claim.version,
            let pin = DatasetDocument(claim, in: state, with: &assessor)
        else { return nil }
        self.init(version: version.number, pin: pin)
        author = claim.author
        authorName = claim.author.flatMap { state.ownerName(state.ownerID(ofToken: $0)) }
        authorLabel = claim.author.flatMap(state.token(id:)).flatMap {
            $0.label.isEmpty ? nil : $0.label
        }
        message = version.message
        tags = version.tags
        metadata = claim.options.metadata.withoutOwner.dictionary
        batch = version.batch
        cidOptions = version.cidOptions
        attributes = version.attributes?.digest
        if version.attributes?.isProvisional == true { hasProvisionalAttributes = true }
        if let amended = version.amendedAttributes {
            amendedAttributes = amended.digest
            amendedAt = WallTime(
                milliseconds: (amended.amendedAt ?? claim.createdAt).millisecondsSinceEpoch)
        }
        lockedUntil = claim.lockedUntil.map { WallTime(milliseconds: $0.millisecondsSinceEpoch) }
        originalDate = claim.originalDate.map { WallTime(milliseconds: $0.millisecondsSinceEpoch) }
        removedUntil = claim.removal.map { WallTime(milliseconds: $0.until.millisecondsSinceEpoch) }
    }
}

extension Retention {
    /// These rules with the counts that a request specifies.
    func overridden(by given: RetentionParameters) -> Retention {
        Retention(
            last: given.last ?? last, hourly: given.hourly ?? hourly, daily: given.daily ?? daily,
            weekly: given.weekly ?? weekly, monthly: given.monthly ?? monthly,
            within: given.within ?? within)
    }
}
