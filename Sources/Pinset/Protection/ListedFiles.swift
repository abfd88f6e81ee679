import Multiformats
import ShardPlanner

/// The replicas and fragments of one shard, as they are listed or would be after a change.
struct ListedFiles: Equatable {
    struct Entry: Equatable {
        /// `nil` for a replica.
        let code: FragmentCode?
        let file: PlacementRule.File
        let isIntact: Bool
        let isOnline: Bool

        var holder: PeerID { file.site.peer }

        func isCopy(of record: ShardRecord, on holder: PeerID) -> Bool {
            self.holder == holder && code == record.fragmentOf?.code
                && file.number == record.fileNumber
        }
    }

    /// The files that a comparison counts.
    enum View: CaseIterable {
        /// Offline files return, and corrupt ones are rebuilt in place.
        case listed
        case intact
        case readable
    }

    private(set) var entries: [Entry] = []

    init(of shard: ShardRecord, in state: PinsetState) {
        for record in state.files(of: shard) {
            for copy in record.copies {
                guard let holder = state.peers[copy.peer] else { continue }
                add(record, on: holder, isIntact: copy.isGood)
            }
        }
    }

    mutating func add(_ record: ShardRecord, on holder: PeerRecord, isIntact: Bool = true) {
        entries.append(
            Entry(
                code: record.fragmentOf?.code,
                file: PlacementRule.File(holder.site, number: record.fileNumber),
                isIntact: isIntact, isOnline: holder.isUp))
    }

    func removing(where isRemoved: (Entry) -> Bool) -> ListedFiles {
        var remaining = self
        remaining.entries.removeAll(where: isRemoved)
        return remaining
    }

    func tolerance(_ view: View) -> Tolerance {
        var codes: [FragmentCode?] = []
        var forms: [StoredForm] = []
        for entry in entries
        where view == .listed || entry.isIntact && (view == .intact || entry.isOnline) {
            if let index = codes.firstIndex(of: entry.code) {
                forms[index].files.append(entry.file)
            } else {
                codes.append(entry.code)
                forms.append(StoredForm(scheme: entry.code?.scheme, files: [entry.file]))
            }
        }
        return Tolerance(of: forms)
    }

    /// In the order of `View.allCases`.
    var tolerances: [Tolerance] {
        guard entries.allSatisfy({ $0.isIntact && $0.isOnline }) else {
            return View.allCases.map(tolerance)
        }
        return Array(repeating: tolerance(.listed), count: View.allCases.count)
    }
}
