import IngestAPI
import Multiformats
import PeerRuntime
import Pinset

extension AuditEntryDocument {
    init(_ entry: AuditEntry) {
        self.init(
            id: entry.position.description,
            time: WallTime(milliseconds: entry.time.millisecondsSinceEpoch), action: entry.action,
            actor: AuditActorDocument(entry.actor))
        dataset = entry.subject.dataset
        owner = entry.subject.owner
        ownerName = entry.subject.ownerName
        versions = entry.versions.map { Version(version: $0.number, root: $0.root.description) }
        details = entry.details.mapValues { detail in
            switch detail {
            case .text(let text): text
            case .time(let time): WallTime(milliseconds: time.millisecondsSinceEpoch).description
            }
        }
    }
}

extension AuditActorDocument {
    init(_ actor: AuditActor) {
        self.init()
        token = actor.token
        owner = actor.owner
        ownerName = actor.ownerName
        label = actor.label
        address = actor.address
        request = actor.request
        job = actor.job
    }
}

extension AuditTrail {
    /// Adds who removed the removed ones among the versions of a dataset, and when. Like the trail,
    /// it names the actor only to an admin and to the dataset's owner.
    func describeRemovals(
        of versions: [CatalogVersion], in dataset: Dataset, for token: TokenRecord?
    ) async throws
        -> [CatalogVersion]
    {
        var described = versions
        var unknown: [Int: Int] = [:]
        for (index, version) in versions.enumerated() where version.removedUntil != nil {
            unknown[version.version] = index
        }
        var query = AuditQuery()
        query.isNewestFirst = true
        query.datasetKeys = [dataset.auditKey]
        query.action = AuditEntry.versionRemoval
        while !unknown.isEmpty {
            let page = try await auditEntries(query)
            for entry in page.entries {
                for number in entry.versions.compactMap(\.number) {
                    guard let index = unknown.removeValue(forKey: number) else { continue }
                    described[index].removedAt = WallTime(
                        milliseconds: entry.time.millisecondsSinceEpoch)
                    guard token?.mayControl(ownedBy: dataset.owner) != false else { continue }
                    described[index].removedBy = AuditActorDocument(entry.actor)
                }
            }
            guard let next = page.next else { break }
            query.after = next
        }
        return described
    }
}
