import Multiformats
import ShardPlanner

/// The records that the current command has touched, as they were before; `nil` for a new one.
struct CatalogBaseline: Sendable {
    private(set) var claims: [ClaimID: Claim?] = [:]
    private(set) var datasets: [DatasetID: Dataset?] = [:]
    private(set) var drafts: [DraftID: ClosedRange<Int>?] = [:]

    mutating func note(_ claim: Claim?, as id: ClaimID) {
        if claims.index(forKey: id) == nil { claims.updateValue(claim, forKey: id) }
    }

    mutating func note(_ dataset: Dataset?, as id: DatasetID) {
        if datasets.index(forKey: id) == nil { datasets.updateValue(dataset, forKey: id) }
    }

    mutating func note(_ draft: Draft?, as id: DraftID) {
        guard !id.isInternal || id.isImport, drafts.index(forKey: id) == nil else { return }
        drafts.updateValue(draft?.sequences, forKey: id)
    }
}

/// The audited changes to datasets, versions, pins and drafts.
extension PinsetState {
    func catalogChanges(by command: Command, since baseline: CatalogBaseline) -> [AuditedChange] {
        // A dataset that the command has deleted is still named in its entries.
        let find = { (id: DatasetID) in self.dataset(id) ?? baseline.datasets[id] ?? nil }
        var changes = baseline.datasets.sorted { $0.key < $1.key }.flatMap { id, previous in
            datasetChanges(from: previous, to: dataset(id))
        }
        for (id, previous) in baseline.claims.sorted(by: { $0.key < $1.key }) {
            changes += claimChanges(from: previous, to: claim(id), by: command, find: find)
        }
        for (id, previous) in baseline.drafts.sorted(by: { $0.key < $1.key }) {
            guard let action = draftAction(from: previous, to: draft(id)?.sequences, by: command),
                !id.isImport || discardsKeptData(command)
            else { continue }
            let dataset = find(id.dataset)
            changes.append(
                AuditedChange(
                    action: action, subject: auditSubject(dataset, owner: dataset?.owner),
                    details: ["draft": .text(id.name)]))
        }
        return changes
    }

    /// The start and the end of an import stand for the other changes to its draft.
    private func discardsKeptData(_ command: Command) -> Bool {
        switch command {
        case .catalog(.importing(.cancel)), .catalog(.discardDraft): rules.auditsDiscards
        default: false
        }
    }

    private func datasetChanges(from old: Dataset?, to new: Dataset?) -> [AuditedChange] {
        guard old != new, let named = old ?? new else { return [] }
        var changes: [AuditedChange] = []
        func add(_ verb: String, _ details: AuditedChange.Details = [:]) {
            let subject = auditSubject(named, owner: named.owner)
            changes.append(
                AuditedChange(action: "dataset." + verb, subject: subject, details: details))
        }
        guard let old, let new else {
            add(new == nil ? "delete" : "create", new?.policy.audited.changes() ?? [:])
            return changes
        }
        if new.name != old.name { add("rename", ["to": .text(new.name)]) }
        if new.owner != old.owner { add("transfer", ["to": .text(new.owner ?? Self.noOwner)]) }
        if new.isRemoved != old.isRemoved { add(new.isRemoved ? "remove" : "restore") }
        // The whole policy decides, so a setting that `audited` omits still causes an entry.
        if new.policy != old.policy {
            add("set", new.policy.audited.changes(from: old.policy.audited))
        }
        return changes
    }

    private func claimChanges(
        from old: Claim?, to new: Claim?, by command: Command, find: (DatasetID) -> Dataset?
    ) -> [AuditedChange] {
        var changes: [AuditedChange] = []
        func add(_ action: String, _ claim: Claim, _ details: AuditedChange.Details = [:]) {
            changes.append(
                AuditedChange(
                    action: action,
                    subject: auditSubject(
                        claim.version.flatMap { find($0.dataset) }, owner: claim.owner),
                    details: details,
                    versions: [AuditEntry.Version(number: claim.version?.number, root: claim.root)],
                    author: old == nil ? claim.author : nil))
        }
        if let old, new?.version?.dataset != old.version?.dataset || new == nil {
            if let new {
                add(old.noun + ".move", old, ["to": .text(new.reference)])
            } else if case .expirePins = command {
                let reason = old.isLive ? "expired" : "undo window ended"
                add(old.noun + ".delete", old, ["reason": .text(reason)])
            } else {
                add(old.noun + ".delete", old)
            }
        }
        guard let new else { return changes }
        if let old, old.version?.dataset == new.version?.dataset {
            if let removal = new.removal, old.isLive {
                add(new.noun + ".remove", new, ["restorable_until": .time(removal.until)])
            }
            if new.isLive, !old.isLive { add(new.noun + ".restore", new) }
            let settings = new.audited.changes(from: old.audited)
            if !settings.isEmpty { add(new.noun + ".update", new, settings) }
        } else {
            add(new.noun + ".add", new, new.options.expireAt.map { ["expires": .time($0)] } ?? [:])
        }
        if let end = new.lockedUntil, end != old?.lockedUntil {
            add("version.lock", new, ["until": .time(end)])
        } else if let end = old?.lockedUntil, new.lockedUntil == nil {
            add("version.unlock", new, ["until": .time(end)])
        }
        let (oldTags, newTags) = (old?.version?.tags ?? [], new.version?.tags ?? [])
        for tag in oldTags where !newTags.contains(tag) {
            add("tag.remove", new, ["tag": .text(tag)])
        }
        for tag in newTags where !oldTags.contains(tag) { add("tag.add", new, ["tag": .text(tag)]) }
        return changes
    }

    /// `nil` for a merge, which keeps the first and the last sequence.
    private func draftAction(
        from old: ClosedRange<Int>?, to new: ClosedRange<Int>?, by command: Command
    ) -> String? {
        guard let old else { return new == nil ? nil : "draft.create" }
        if let new, new.lowerBound == old.lowerBound {
            return new.upperBound == old.upperBound ? nil : AuditEntry.draftWrite
        }
        return switch command {
        case .commitUpload, .commitUploads: "draft.commit"
        default: "draft.discard"
        }
    }
}

extension Draft {
    fileprivate var sequences: ClosedRange<Int>? {
        guard let first = writes.first?.firstSequence, let last = writes.last?.sequence else {
            return nil
        }
        return first...max(first, last)
    }
}

extension Claim {
    fileprivate var noun: String { version == nil ? "pin" : "version" }

    fileprivate var audited: AuditedSettings {
        var settings = AuditedSettings()
        settings.put("expires", time: options.expireAt)
        settings.put("redundancy", options.policy.redundancy)
        settings.put("allocations", list: options.policy.userAllocations)
        settings.put(options.metadata)
        settings.put("attributes", (version?.amendedAttributes ?? version?.attributes)?.id)
        // A version follows its dataset in these.
        if version == nil {
            settings.put("owner", owner)
            settings.put("compress", options.compresses)
        }
        return settings
    }
}

extension DatasetPolicy {
    fileprivate var audited: AuditedSettings {
        var settings = AuditedSettings()
        settings.put("redundancy", redundancy)
        settings.put("allocations", list: allocations)
        settings.put("shard_size", shardLimitByteCount)
        settings.put("compress", compresses)
        settings.put(metadata)
        settings.put("auto_commit", autoCommitDelay.map { "\($0)ms" })
        settings.put("lock_for", lockDuration.map { "\($0)ms" })
        settings.put("keep_for", undoWindow.map { "\($0)ms" })
        if retention.within > 0 { settings.put("keep_within", "\(retention.within)ms") }
        for (key, count) in [
            ("keep_last", retention.last), ("keep_hourly", retention.hourly),
            ("keep_daily", retention.daily),
            ("keep_weekly", retention.weekly), ("keep_monthly", retention.monthly),
        ] where count > 0 {
            settings.put(key, count)
        }
        return settings
    }
}
