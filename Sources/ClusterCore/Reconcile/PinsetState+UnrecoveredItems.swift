import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardStorage

/// Something that a late disk has and the state lacks, with what tells when a recovery has seen it.
package struct LateFinding: Codable, Hashable, Sendable {
    package let item: RecoveryStatus.Item
    /// Of the record or fact.
    let sequence: UInt64
    /// The claims that the item may stand for.
    let claims: [Int]
    let spans: [LogCoverage.Span]

    package init(
        item: RecoveryStatus.Item, sequence: UInt64, claims: [Int] = [],
        spans: [LogCoverage.Span] = []
    ) {
        (self.item, self.sequence, self.claims, self.spans) = (item, sequence, claims, spans)
    }
}

/// Compares the root records on a disk with a recovered state.
extension PinsetState {
    /// The draft, pins, versions and tags of a record that this state lacks. After a recovery with
    /// epochs, the `HolderIntake` compares all records but those from before cluster version 3.
    func items(missingFrom file: RootRecordFile, as id: UploadID) -> [RecoveryStatus.Item] {
        guard appliedIndex.epoch == 0 || file.predatesClaims else { return [] }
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
        for claim in saved where claim.isLive {
            // A claim that was only renamed is not missing.
            let known = self.claim(claim.id).flatMap {
                $0.root == root && $0.isLive && $0.recordedAt == claim.recordedAt ? $0 : nil
            }
            let own = known != nil ? [] : [claim.version == nil ? "" : claim.reference]
            let names = own + (claim.version?.tags ?? []).map { "\(claim.options.name)@\($0)" }
            items += names.map { RecoveryStatus.Item(name: $0, root: root.description) }
        }
        return items.filter { !hasRecovered($0) }
    }

    /// Whether a later recovery has decided on it, perhaps under another name.
    package func hasSeen(_ finding: LateFinding) -> Bool {
        !hasMissed(LogIndex(rawValue: finding.sequence), finding.spans)
            && !finding.claims.contains(where: isUndecided)
    }

    /// False for a record that a recovery has seen, or has seen a successor of.
    package func mayLack(_ file: RootRecordFile) -> Bool {
        hasMissed(file.sequence, file.spans)
            || file.claims.contains { isUndecided($0.id.rawValue) }
    }

    /// A version counts if its dataset has the root again, with the same number or a later one.
    package func hasRecovered(_ item: RecoveryStatus.Item) -> Bool {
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
    package var claims: [Claim] { (sequenced?.pin.catalog ?? claim?.catalog)?.claims ?? [] }

    /// Whether it precedes its commit, or is from before cluster version 3.
    package var predatesClaims: Bool {
        layer == nil && claim == nil && sequenced?.pin.catalog == nil
    }

    /// Its claims, or its draft write.
    var spans: [LogCoverage.Span] {
        if let saved = layer?.write { return [.init(saved.write, of: saved.draft.id)] }
        return claims.map { .init(copyOf: $0.id.rawValue, at: sequence) }
    }
}
