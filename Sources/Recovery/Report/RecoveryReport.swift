import IngestAPI
import Multiformats
import Pinset
import ShardPlanner

/// Lists each pin, draft, owner, token and open upload that `restore` or `rebuild` recovered, revived or lost.
struct RecoveryReport {
    static let pendingNote =
        "note: no file is deleted automatically until you have checked `ingest-cli health` and run "
        + "`ingest-cli recovery finish`"
    static let revival = "its expiry has elapsed and was discarded"
    static let tokenCaveat =
        "a token is valid again even if it was revoked after the backup, unless the file "
        + "revoked-tokens or the folder facts has survived; check `ingest-cli tokens ls`"

    let state: PinsetState
    let facts: FactTable
    /// The backup or the replaced state, if one is readable.
    let previous: PinsetState?
    let isFromBackup: Bool
    /// The state's tokens that the daemon revokes when it starts.
    let revoked: [TokenRecord]
    let suspended: SuspendedDeletions
    let conflicts: [RecoveryConflict]
    /// The shards that the state lists and the disk lacks.
    let missing: Set<CID>
    let unseen: [ClusterFact.Holder]
    let hasUnsequencedRecords: Bool
    let time: LogTime

    private var previousName: String { isFromBackup ? "the backup" : "the previous state" }

    var lines: [String] {
        let summary =
            "\(state.rootCount) \(state.rootCount == 1 ? "root" : "roots") pinned, "
            + "\(state.allRemovedRoots.count) removed but restorable"
        let shardLines =
            missing.sorted().map { "missing shard \($0)" }
            + unseen.map {
                "unseen disk \($0.id)\(Self.quoted($0.name)): if it turns up, add it with `ingestd disks add`"
            }
        return [
            pinLines, draftLines, conflicts.map(Self.line), Self.retentionLines(suspended),
            ownerLines,
            tokenLines, uploadLines, shardLines, [summary], warnings,
        ].flatMap { $0 }
    }

    private var pinLines: [String] {
        let (pins, earlier) = (ReportedPin.all(in: state), ReportedPin.all(in: previous))
        let (now, before) = (
            Dictionary(grouping: pins, by: \.root), Dictionary(grouping: earlier, by: \.root)
        )
        let absent = earlier.filter { now[$0.root]?.contains(where: $0.corresponds) != true }
        return pins.map { line(for: $0, before: before[$0.root]?.filter($0.corresponds) ?? []) }
            + absent.map { line(forAbsent: $0, isRootStored: now[$0.root] != nil) }
    }

    private func line(forAbsent pin: ReportedPin, isRootStored: Bool) -> String {
        let deleted = "deleted pin \(pin.label)"
        if let id = pin.claim?.id.rawValue, !isFromBackup, !facts.isEmpty, !state.isUndecided(id) {
            return "\(deleted): it was removed after \(previousName) was saved"
        }
        if isRootStored { return "\(deleted): it was removed after \(previousName) was saved" }
        // A restore omits a pin only if the disk has neither its record nor a shard of its own.
        if isFromBackup {
            return "\(deleted): its root record and shards were deleted after the backup"
        }
        if pin.removedUntil != nil { return "\(deleted): it was removed in \(previousName)" }
        if let end = pin.expireAt, end <= time { return "\(deleted): it has expired" }
        return "lost pin \(pin.label): in \(previousName), but its root record is gone"
    }

    private func line(for pin: ReportedPin, before: [ReportedPin]) -> String {
        var verb = "recovered"
        var notes: [String] = []
        if let end = pin.removedUntil {
            verb = "removed"
            notes.append("restorable until \(Self.text(end))")
        } else if pin.wasRevived(by: suspended) {
            verb = "revived"
            notes.append(Self.revival)
        } else if previous != nil, before.allSatisfy({ $0.removedUntil != nil }) {
            if !before.isEmpty { verb = "revived" }
            notes.append("\(before.isEmpty ? "not" : "removed") in \(previousName)")
        }
        if let tags = pin.claim?.version?.tags, !tags.isEmpty {
            notes.append("tagged \(TerminalText.escaped(tags.joined(separator: ", ")))")
        }
        if let end = pin.expireAt { notes.append("expires \(Self.text(end))") }
        notes += missingShards(of: pin.record.uploads)
        let details = notes.isEmpty ? "" : ": " + notes.joined(separator: "; ")
        return "\(verb) pin \(pin.label)\(details)"
    }

    private func missingShards(of layouts: [UploadID]) -> [String] {
        // Listing the shards of every version would take long.
        if missing.isEmpty { return [] }
        let shards = layouts.flatMap { state.shardCIDs(ofUpload: $0) }
        let count = shards.count(where: missing.contains)
        return count > 0 ? ["\(count) of \(shards.count) shards missing"] : []
    }

    /// An internal draft is listed only if it lacks shards, or has the data of an import.
    private var draftLines: [String] {
        let recovered = state.allDrafts.compactMap { draft -> String? in
            let missing = missingShards(of: draft.writes.map(\.id))
            if draft.isInternal, !draft.id.isImport, missing.isEmpty { return nil }
            let count = draft.writes.reduce(0) { $0 + $1.changeCount }
            return "recovered draft\(Self.label(draft, in: state)): "
                + ([count.counting("change")] + missing).joined(separator: "; ")
        }
        guard let previous else { return recovered }
        // The dataset may have been renamed, or have another ID.
        let present = Dictionary(grouping: state.allDrafts, by: \.createdAt)
        let absent = previous.allDrafts.filter { draft in
            !draft.isInternal
                && present[draft.createdAt]?.contains { $0.id.name == draft.id.name } != true
        }
        let labels = Set(state.allDrafts.map { Self.label($0, in: state) })
        return recovered
            + absent.map { Self.label($0, in: previous) }.map { label in
                "absent draft\(label): it is in \(previousName), but has been "
                    + "committed or discarded since, or its root records are gone"
                    + (labels.contains(label) ? "; another draft with its name was recovered" : "")
            }
    }

    static func label(_ draft: Draft, in state: PinsetState) -> String {
        "\(quoted(draft.id.name)) of\(quoted(state.dataset(draft.id.dataset)?.name ?? ""))"
    }

    private static func line(for conflict: RecoveryConflict) -> String {
        switch conflict {
        case .renamed(let old, let new):
            "conflict: dataset\(quoted(old)) is named\(quoted(new)) in a newer record"
        case .nameTaken(let name, let new):
            "conflict: two datasets are named\(quoted(name)); the older is now\(quoted(new))"
        case .numberTaken(let reference, let new):
            "conflict: an older record does not fit in as\(quoted(reference)); it is now\(quoted(new))"
        case .tagTaken(let tag, let reference, let substitute):
            "conflict: tag\(quoted(tag)) is on two versions; removed it from\(quoted(reference))"
                + (substitute.map { ", which now has the tag\(quoted($0))" } ?? "")
        case .draftContinued(let draft, let dataset, let new):
            "conflict: draft\(quoted(draft)) of\(quoted(dataset)) has continued without some older writes; they are now in draft\(quoted(new))"
        case .changedTwice(let setting, let name):
            "conflict: the \(setting) of\(quoted(name)) changed both before and after a recovery; check the result"
        case .ownerJoined(let old, let new):
            "conflict: owners\(quoted(old)) and\(quoted(new)) have one name; joined them as\(quoted(new))"
        case .layerMissing(let layer, let root, let name, nil):
            "lost pin \(root)\(quoted(name)): the root record of its layer \(layer) is gone"
        case .layerMissing(let layer, _, let name, let draft?):
            "lost write of draft\(quoted(draft)) of\(quoted(name)): the root record of its layer \(layer) is gone"
        case .claimsMissing(let count, let root):
            "lost \(count) of the versions and pins of \(root): their root records are gone"
        }
    }

    static func retentionLines(_ suspended: SuspendedDeletions) -> [String] {
        suspended.retention.map { dataset in
            let rules = dataset.policy.retention
            var flags = [
                ("last", rules.last), ("hourly", rules.hourly), ("daily", rules.daily),
                ("weekly", rules.weekly), ("monthly", rules.monthly),
            ].filter { $0.1 > 0 }.map { " --keep-\($0.0) \($0.1)" }
            if rules.within > 0 { flags.append(" --keep-within \(rules.within / 1000)s") }
            let owner = dataset.owner.map { " --owner \(TerminalText.escaped($0))" } ?? ""
            return
                "suspended retention\(quoted(dataset.name)): it would remove versions; to resume "
                + "it, run `ingest-cli dataset set` with\(flags.joined())\(owner)"
        }
    }

    /// Only the owners that a new token can join, and that have no valid one.
    private var ownerLines: [String] {
        let served = Set(validTokens(in: state).map(\.owner))
        return state.allOwners.filter { !$0.name.isEmpty && !served.contains($0.id) }.map {
            "recovered owner \($0.id)\(Self.quoted($0.name)): a token with this name gets its datasets"
        }
    }

    /// The owners of datasets that no new token can join, and that have no valid cluster-wide one.
    var namelessOwnerLines: [String] {
        let served = Set(validTokens(in: state).map(\.owner))
        let owners = Set(state.datasets(limit: .max).compactMap(\.owner)).subtracting(served)
        return owners.filter { state.owner($0)?.name.isEmpty ?? true }.sorted().map { owner in
            let id = TerminalText.escaped(owner)
            return
                "warning: owner \(id) has datasets but no name; if its token is lost, "
                + "run `ingest-cli dataset transfer NAME NEW-OWNER --owner \(id)` "
                + "for each before adding to it"
        }
    }

    private var tokenLines: [String] {
        let lost = validTokens(in: previous).filter { state.token(id: $0.id) == nil }
        return validTokens(in: state).map { "recovered token \(Self.label($0))" }
            + revoked.map { "revoked token \(Self.label($0))" }
            + lost.map { "lost token \(Self.label($0))" }
    }

    private var uploadLines: [String] {
        (previous?.allOpenUploads ?? []).filter {
            $0.options.purpose == .content && $0.options.role != .spare && $0.successor == nil
                && !state.knows($0.id)
        }.map {
            "lost upload \($0.id)\(Self.quoted($0.options.name)): it cannot be resumed"
        }
    }

    private var warnings: [String] {
        var warnings: [String] = []
        if !validTokens(in: state).isEmpty, facts.isEmpty { warnings.append(Self.tokenCaveat) }
        let scope = previous == nil ? "" : " after \(previousName) was saved"
        warnings.append(
            "any tokens created with `ingest-cli tokens add`\(scope) are lost and cannot be listed")
        if hasUnsequencedRecords {
            warnings.append(
                "root records of cluster version 1 do not show removals, so removed roots "
                    + "may be pinned again")
        }
        return warnings.map { "warning: \($0)" }
    }

    private func validTokens(in state: PinsetState?) -> [TokenRecord] {
        (state?.allTokens ?? []).filter { token in
            !revoked.contains { $0.id == token.id } && token.end.map { $0 > time } ?? true
        }
    }

    private static func label(_ token: TokenRecord) -> String {
        let scopes = token.scopes.map(\.rawValue).sorted().joined(separator: ",")
        return "\(token.id)\(quoted(token.name)) (\(scopes))"
    }

    static func quoted(_ name: String) -> String {
        name.isEmpty ? "" : " \"\(TerminalText.escaped(name))\""
    }

    private static func text(_ time: LogTime) -> String {
        WallTime(milliseconds: time.millisecondsSinceEpoch).description
    }
}

extension RecoveryReport {
    static func unrestoredWarning(_ error: any Error) -> String {
        "warning: cannot restore writes from the root records: \(error); `ingest-cli health` will "
            + "list what the state lacks"
    }

    /// The S3 keys of a standalone daemon derive from its identity.
    func keyLines(of peer: PeerID) throws -> [String] {
        let holders = try facts[.cluster, 0].map(ClusterFact.init)?.holders ?? []
        guard holders.contains(where: { $0.owner != peer }) else { return [] }
        return [
            "warning: this data directory has new S3 keys; get them with `ingest-cli s3 credentials`"
        ]
    }

    /// - Parameter backup: The folder that the state comes from, if any.
    static func lines(for continued: ContinuedState, backup: String?) -> [String] {
        let state = continued.state
        var lines = continued.failure.map { [unrestoredWarning($0)] } ?? []
        if let missed = continued.missed {
            lines += missed.claims.map { "restored\(quoted($0.reference)) from its root record" }
            lines += missed.drafts.map {
                "restored writes of draft\(label($0, in: state)) from their root records"
            }
        }
        if let suspended = continued.suspended {
            lines += ReportedPin.all(in: state).filter { $0.wasRevived(by: suspended) }.map {
                "revived pin \($0.label): \(revival)"
            }
            lines += retentionLines(suspended)
            lines += continued.interrupted.map {
                "lost upload \($0.id) \($0.options.name.debugDescription): it was open during the backup, and may have completed later"
            }
            lines += state.allDrafts.filter { !$0.isInternal }.map {
                "restored draft\(label($0, in: state)): as in the backup"
            }
            lines += [
                "roots pinned: \(state.rootCount)",
                "warning: pins and tokens are as in the backup; \(tokenCaveat)",
            ]
        }
        // Other servers may have newer disks than this one.
        guard continued.isOutdated || backup != nil && state.rules.hasDisks else {
            return lines
        }
        return lines + [
            "warning: the disks \(continued.isOutdated ? "have" : "may have") changes that this state lacks. To recover "
                + "them now, do not start the daemon; run ingestd recover --from-disks"
                + (backup.map { " --from-backup \($0)" } ?? "")
        ]
    }
}
