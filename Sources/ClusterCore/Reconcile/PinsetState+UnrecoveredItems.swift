import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardStorage

/// Compares the root records on a disk with a recovered state.
extension PinsetState {
    /// The draft, pins, versions and tags of a record that this state lacks.
    func items(missingFrom file: RootRecordFile, as id: UploadID) -> [RecoveryStatus.Item] {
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
        let names = saved.filter(\.isLive).flatMap { claim -> [String] in
            // A claim that was only renamed is not missing.
            let isKnown = claims(on: root).contains {
                $0.isLive && $0.id == claim.id && $0.recordedAt == claim.recordedAt
            }
            let own = isKnown ? [] : [claim.version == nil ? "" : claim.reference]
            return own + (claim.version?.tags ?? []).map { "\(claim.options.name)@\($0)" }
        }
        return names.map { .init(name: $0, root: root.description) }.filter { !hasRecovered($0) }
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
