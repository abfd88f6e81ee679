import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardStorage

/// Something that a late disk has and the state lacks, with what tells when a recovery has seen it.
struct LateFinding: Codable, Hashable {
    let item: RecoveryStatus.Item
    /// Of the record or fact.
    let sequence: UInt64
    /// The claims that the item may stand for.
    var claims: [Int] = []
    var spans: [RecoveryTail.Span] = []
}

/// Compares the root records on a disk with a recovered state.
extension PinsetState {
    private static let auditItem = "audit entries"

    /// The draft, pins, versions, tags and attributes of a record that this state lacks.
    func items(missingFrom file: RootRecordFile, as id: UploadID) -> [RecoveryStatus.Item] {
        guard appliedIndex.epoch == 0 || file.time == nil || mayLack(file) else { return [] }
        switch needsRecord(id) ? nil : upload(id)?.phase {
        case nil, .open: break
        // A sequenced record proves a commit, so this state has aborted the upload without knowing.
        case .aborted where file.sequence != .beforeFirst: break
        // The state has seen the upload end, and has deleted its result since.
        default: return []
        }
        // The record of its root decides whether the claim still existed.
        if file.claim != nil { return [] }
        if let layer = file.layer {
            guard !needsRecord(id), let saved = layer.write else { return [] }
            return [.init(name: "\(saved.draft.id.name) of \(saved.dataset.name)", root: nil)]
        }
        guard file.sequenced?.pin.removedUntil == nil else { return [] }
        let root = file.commit.root
        guard let saved = file.sequenced?.pin.catalog?.claims else {
            return storedRoot(root) == nil
                ? [.init(name: file.options.name, root: root.description)] : []
        }
        var items: [RecoveryStatus.Item] = []
        for claim in saved where claim.isLive && !hasDeleted(claim) {
            // A claim that was only renamed is not missing.
            let known = self.claim(claim.id).flatMap {
                $0.root == root && $0.isLive && $0.recordedAt == claim.recordedAt ? $0 : nil
            }
            let own = known != nil ? [] : [claim.version == nil ? "" : claim.reference]
            let names = own + (claim.version?.tags ?? []).map { "\(claim.options.name)@\($0)" }
            items += names.map { RecoveryStatus.Item(name: $0, root: root.description) }
            if let known, lacksAmendedAttributes(of: claim, in: known) {
                items.append(
                    .init(name: "\(DraftID.attributes) of \(claim.options.name)", root: nil))
            }
        }
        return items.filter { !hasRecovered($0) }
    }

    /// What a late disk's record has that only another recovery can add.
    func findings(in file: RootRecordFile) -> [LateFinding] {
        var items = items(missingFrom: file, as: file.upload)
        for saved in file.claims where saved.isLive && hasMissed(saved, in: file) {
            if let known = claim(saved.id) {
                guard known.lacksChanges(of: saved, from: file.sequence.epoch) else { continue }
                items.append(.init(change: "settings of \(known.reference)"))
            } else if saved.lockedUntil ?? .zero > logTime {
                items.append(.init(name: saved.reference, root: saved.root.description))
            }
        }
        let claims = file.claims.map(\.id.rawValue).filter(isUndecided)
        return items.map {
            LateFinding(
                item: $0, sequence: file.sequence.rawValue, claims: claims, spans: file.spans)
        }
    }

    /// The same for its facts.
    ///
    /// - Parameter hasOtherChanges: Audit entries count only beside a change that the state lacked.
    ///   A forced recovery restores writes beyond its horizon, and their entries alone must not keep
    ///   it from finishing.
    func findings(in facts: [Fact], hasOtherChanges: Bool = false) throws -> [LateFinding] {
        var newest: [String: Fact] = [:]
        for fact in facts where hasMissed(fact.sequence, fact.spans) {
            guard let name = try change(missingFrom: fact) else { continue }
            if newest[name].map({ $0.sequence < fact.sequence }) ?? true { newest[name] = fact }
        }
        if !hasOtherChanges, newest.count == 1 { newest[Self.auditItem] = nil }
        return newest.map { name, fact in
            LateFinding(
                item: .init(change: name), sequence: fact.sequence.rawValue, spans: fact.spans)
        }
    }

    private func change(missingFrom fact: Fact) throws -> String? {
        if fact.kind == .audit { return Self.auditItem }
        guard fact.kind == .catalog, case .dataset(let saved) = try CatalogFact(fact),
            let known = dataset(saved.dataset.id),
            known.lacksChanges(of: saved.dataset, from: fact.sequence.epoch)
        else { return nil }
        return "settings of \(known.name)"
    }

    /// Whether a later recovery has decided on it, perhaps under another name.
    func hasSeen(_ finding: LateFinding) -> Bool {
        !hasMissed(LogIndex(rawValue: finding.sequence), finding.spans)
            && !finding.claims.contains(where: isUndecided)
    }

    /// False for a record that a recovery has seen, or has seen a successor of.
    func mayLack(_ file: RootRecordFile) -> Bool {
        hasMissed(file.sequence, file.spans)
            || file.claims.contains { isUndecided($0.id.rawValue) }
    }

    func hasMissed(_ saved: Claim, in file: RootRecordFile) -> Bool {
        hasMissed(file.sequence, [.init(copyOf: saved.id.rawValue, at: file.sequence)])
    }

    private func hasDeleted(_ saved: Claim) -> Bool {
        appliedIndex.epoch > 0 && claim(saved.id) == nil && !isUndecided(saved.id.rawValue)
    }

    /// A commit that changes only attributes makes no version.
    private func lacksAmendedAttributes(of saved: Claim, in known: Claim) -> Bool {
        guard let amended = saved.version?.amendedAttributes,
            amended.id != known.currentAttributes?.id
        else { return false }
        return amended.tree?.layers.allSatisfy(hasCommittedLayer) == false
    }

    /// A version counts if its dataset has the root again, with the same number or a later one.
    func hasRecovered(_ item: RecoveryStatus.Item) -> Bool {
        // A root that cannot be parsed stays missing.
        guard let root = item.root.flatMap({ try? CID($0) }), storedRoot(root) != nil else {
            return false
        }
        guard let at = item.name.lastIndex(of: "@") else { return true }
        let name = String(item.name[..<at])
        let versions = claims(on: root).filter(\.isLive)
        switch VersionSelector(String(item.name[at...].dropFirst())) {
        case .number(let number):
            return versions.contains {
                $0.options.name == name && $0.version?.number ?? 0 >= number
            }
        case .tag(let tag): return versions.contains { $0.version?.tags.contains(tag) == true }
        case .latest, nil: return true
        }
    }
}

extension RootRecordFile {
    var claims: [Claim] { (sequenced?.pin.catalog ?? claim?.catalog)?.claims ?? [] }

    var draftBounds: [DraftBounds] { sequenced?.draftBounds ?? claim?.draftBounds ?? [] }

    /// Its claims, or its draft write.
    var spans: [RecoveryTail.Span] {
        if let saved = layer?.write { return [.init(saved)] }
        return claims.map { .init(copyOf: $0.id.rawValue, at: sequence) }
    }
}

extension Fact {
    /// The dataset or deletion that it states.
    var spans: [RecoveryTail.Span] {
        kind == .catalog && !value.isEmpty ? [.init(copyOf: Int(clamping: key), at: sequence)] : []
    }
}
