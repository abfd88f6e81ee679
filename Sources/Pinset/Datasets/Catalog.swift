import Algorithms
import Multiformats
import ShardPlanner

/// The tables of claims, datasets and drafts, with their indexes. It applies no rules.
struct Catalog: Sendable {
    private(set) var claims: [ClaimID: Claim] = [:]
    private(set) var datasets: [DatasetID: Dataset] = [:]
    private(set) var drafts: [DatasetID: [String: Draft]] = [:]
    /// The last number that a claim or a dataset received.
    var lastID = 0
    /// Keys of the rows that have changed since they were last saved.
    private(set) var dirtyClaims: Set<ClaimID> = []
    private(set) var dirtyDatasets: Set<DatasetID> = []
    private(set) var dirtyDrafts: Set<DraftID> = []
    /// The stacks of attributes that may differ from their claims.
    var changedAttributes: [UploadID: ClaimID] = [:]

    /// Set while an audited command is applied.
    var baseline: CatalogBaseline?

    // Derived from the tables, never saved.
    /// The command that is being applied.
    var logIndex = LogIndex.beforeFirst
    /// What `ChangeHistory` notes for that command; `nil` while records are only copied.
    var changePosition: LogIndex?
    /// Changes up to here are not dated in `crowdedRoots`.
    var loadedIndex = LogIndex.beforeFirst
    /// Ascending.
    private(set) var claimsOfRoot: [CID: [ClaimID]] = [:]
    private(set) var crowdedRoots: [CID: CrowdedRoot] = [:]
    private(set) var liveVersions: [DatasetID: SortedSet<ClaimKey>] = [:]
    private(set) var removedVersions: [DatasetID: SortedSet<ClaimKey>] = [:]
    private(set) var liveByOwner: [String: SortedSet<ClaimKey>] = [:]
    private(set) var removed = SortedSet<ClaimKey>()
    private(set) var tags: [DatasetID: [String: ClaimID]] = [:]
    private(set) var deadlines = SortedSet<Deadline<ClaimID>>()
    private(set) var locks = SortedSet<Deadline<ClaimID>>()
    private(set) var datasetsByName: [String: SortedSet<DatasetID>] = [:]
    private(set) var datasetOrder = SortedSet<DatasetCursor>()
    private(set) var datasetsByOwner: [String: SortedSet<DatasetCursor>] = [:]
    /// Datasets without a draft and without a live or restorable version.
    private(set) var emptyDatasets = SortedSet<DatasetID>()
    private(set) var emptyByOwner: [String: SortedSet<DatasetID>] = [:]
    /// The size of the metadata in each owner's policies.
    private(set) var metadataByteCounts: [String: Int] = [:]
    private(set) var datasetsWithRetention = SortedSet<DatasetID>()
    private(set) var draftNames: [DatasetID: SortedSet<String>] = [:]
    /// The drafts that are not internal.
    private(set) var userDrafts = SortedSet<DraftID>()
    /// How many claims and datasets have each automatic policy.
    private(set) var automaticPolicies: [AllocationPolicy: Int] = [:]

    mutating func forgetChanges() {
        dirtyClaims = []
        dirtyDatasets = []
        dirtyDrafts = []
    }

    mutating func save(_ given: Claim) {
        let claim = given.succeeding(claims[given.id], at: changePosition)
        delete(claim.id)
        let key = ClaimKey(claim)
        claims[claim.id] = claim
        lastID = max(lastID, claim.id.rawValue)
        addToRoot(claim)
        count(claim.options.policy, times: 1)
        if claim.isLive {
            liveByOwner[claim.owner ?? PinsetState.noOwner, default: SortedSet()].insert(key)
        } else {
            removed.insert(key)
        }
        if let time = claim.deadline { deadlines.insert(Deadline(time: time, key: claim.id)) }
        if let time = claim.lockedUntil { locks.insert(Deadline(time: time, key: claim.id)) }
        guard let version = claim.version else { return }
        if claim.isLive {
            liveVersions[version.dataset, default: SortedSet()].insert(key)
        } else {
            removedVersions[version.dataset, default: SortedSet()].insert(key)
        }
        for tag in version.tags { tags[version.dataset, default: [:]][tag] = claim.id }
        for (stack, _) in claim.attributeTrees { changedAttributes[stack] = claim.id }
        setEmpty(version.dataset, false)
    }

    mutating func delete(_ id: ClaimID) {
        dirtyClaims.insert(id)
        let previous = claims[id]
        baseline?.note(previous, as: id)
        guard let claim = claims.removeValue(forKey: id) else { return }
        let key = ClaimKey(claim)
        removeFromRoot(claim)
        count(claim.options.policy, times: -1)
        liveByOwner.remove(key, under: claim.owner ?? PinsetState.noOwner)
        removed.remove(key)
        if let time = claim.deadline { deadlines.remove(Deadline(time: time, key: id)) }
        if let time = claim.lockedUntil { locks.remove(Deadline(time: time, key: id)) }
        guard let version = claim.version else { return }
        liveVersions.remove(key, under: version.dataset)
        removedVersions.remove(key, under: version.dataset)
        for tag in version.tags { tags[version.dataset]?[tag] = nil }
        if tags[version.dataset]?.isEmpty == true { tags[version.dataset] = nil }
        for (stack, _) in claim.attributeTrees { changedAttributes[stack] = id }
        if isEmpty(version.dataset) { setEmpty(version.dataset, true) }
        noteChange(of: version.dataset)
    }

    mutating func save(_ given: Dataset) {
        let dataset = given.succeeding(datasets[given.id], at: changePosition)
        delete(dataset.id)
        let key = DatasetCursor(dataset)
        datasets[dataset.id] = dataset
        lastID = max(lastID, dataset.id.rawValue)
        datasetsByName[dataset.name, default: SortedSet()].insert(dataset.id)
        datasetOrder.insert(key)
        count(dataset.policy.allocationPolicy, times: 1)
        datasetsByOwner[key.owner, default: SortedSet()].insert(key)
        metadataByteCounts[key.owner, default: 0] += dataset.policy.metadata.byteCount
        if isEmpty(dataset.id) { setEmpty(dataset.id, true) }
        if !dataset.policy.retention.isEmpty { datasetsWithRetention.insert(dataset.id) }
        noteChange(of: dataset.id)
    }

    mutating func delete(_ id: DatasetID) {
        dirtyDatasets.insert(id)
        let previous = datasets[id]
        baseline?.note(previous, as: id)
        guard let dataset = datasets.removeValue(forKey: id) else { return }
        let key = DatasetCursor(dataset)
        datasetsByName.remove(id, under: dataset.name)
        datasetOrder.remove(key)
        count(dataset.policy.allocationPolicy, times: -1)
        datasetsByOwner.remove(key, under: key.owner)
        metadataByteCounts[key.owner, default: 0] -= dataset.policy.metadata.byteCount
        emptyDatasets.remove(id)
        emptyByOwner.remove(id, under: key.owner)
        datasetsWithRetention.remove(id)
    }

    /// A draft without a write is deleted.
    mutating func save(_ draft: Draft) {
        let id = draft.id.dataset
        dirtyDrafts.insert(draft.id)
        let previous = drafts[id]?[draft.id.name]
        baseline?.note(previous, as: draft.id)
        drafts[id, default: [:]][draft.id.name] = draft.writes.isEmpty ? nil : draft
        if drafts[id]?.isEmpty == true { drafts[id] = nil }
        if draft.writes.isEmpty {
            draftNames.remove(draft.id.name, under: id)
            userDrafts.remove(draft.id)
        } else {
            draftNames[id, default: SortedSet()].insert(draft.id.name)
            if !draft.isInternal { userDrafts.insert(draft.id) }
        }
        setEmpty(id, isEmpty(id) && datasets[id] != nil)
    }

    func isEmpty(_ id: DatasetID) -> Bool {
        var following = userDrafts.elements { $0.dataset < id }
        return liveVersions[id] == nil && removedVersions[id] == nil
            && following.next()?.dataset != id
    }

    /// Whether a dataset is empty and has no open multipart upload either.
    func holdsNoData(_ id: DatasetID) -> Bool {
        isEmpty(id) && drafts[id]?.values.allSatisfy(\.id.isTable) != false
    }

    /// Marks a claim's own record as outdated.
    mutating func noteChange(of id: ClaimID) {
        guard let root = claims[id]?.root else { return }
        crowdedRoots[root]?.noteChange(of: id, at: logIndex)
    }

    /// The record of a dataset's newest version describes the dataset.
    private mutating func noteChange(of id: DatasetID) {
        if crowdedRoots.isEmpty { return }
        for case let key? in [liveVersions[id]?.first, removedVersions[id]?.first] {
            noteChange(of: key.id)
        }
    }

    private mutating func count(_ policy: AllocationPolicy?, times: Int) {
        guard let policy, policy.redundancy.isAutomatic else { return }
        let count = automaticPolicies[policy, default: 0] + times
        automaticPolicies[policy] = count == 0 ? nil : count
    }

    private mutating func addToRoot(_ claim: Claim) {
        let position = claimsOfRoot[claim.root]?.partitioningIndex { $0 >= claim.id } ?? 0
        claimsOfRoot[claim.root, default: []].insert(claim.id, at: position)
        guard let ids = claimsOfRoot[claim.root], ids.count > CrowdedRoot.threshold else { return }
        for added in crowdedRoots[claim.root] == nil ? ids.compactMap({ claims[$0] }) : [claim] {
            crowdedRoots[claim.root, default: CrowdedRoot()].insert(added, at: logIndex)
        }
    }

    private mutating func removeFromRoot(_ claim: Claim) {
        let position = claimsOfRoot[claim.root]?.partitioningIndex { $0 >= claim.id } ?? 0
        claimsOfRoot[claim.root]?.remove(at: position)
        crowdedRoots[claim.root]?.remove(claim)
        let count = claimsOfRoot[claim.root]?.count ?? 0
        if count <= CrowdedRoot.threshold { crowdedRoots[claim.root] = nil }
        if count == 0 { claimsOfRoot[claim.root] = nil }
    }

    private mutating func setEmpty(_ id: DatasetID, _ isEmpty: Bool) {
        let owner = datasets[id].map { DatasetCursor($0).owner }
        if isEmpty {
            emptyDatasets.insert(id)
            if let owner { emptyByOwner[owner, default: SortedSet()].insert(id) }
        } else {
            emptyDatasets.remove(id)
            if let owner { emptyByOwner.remove(id, under: owner) }
        }
    }
}

/// A position in the list of datasets, which is ordered by name and then by owner.
package struct DatasetCursor: Comparable, Sendable {
    package let name: String
    /// An owner ID, or `PinsetState.noOwner`.
    package let owner: String

    package init(name: String, owner: String) {
        self.name = name
        self.owner = owner
    }

    package init(_ dataset: Dataset) {
        self.init(name: dataset.name, owner: dataset.owner ?? PinsetState.noOwner)
    }

    package static func < (left: Self, right: Self) -> Bool {
        (left.name, left.owner) < (right.name, right.owner)
    }
}
