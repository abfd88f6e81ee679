import DatasetEditing
import IngestAPI
import Multiformats

/// What the sender of an edit requires of its dataset, besides the newest version's number.
///
/// Each attempt checks them against the version or draft position that its command then requires.
package struct EditConditions: Equatable, Sendable {
    private struct Entry: Equatable, Sendable {
        let path: EditPath
        let condition: EntryCondition
    }

    /// The `Draft.identity` of the draft that is written, which therefore must exist.
    package var draftIdentity: Int?
    private var entries: [Entry] = []

    package init() {}

    var concernEntries: Bool { !entries.isEmpty }

    package mutating func require(_ condition: EntryCondition?, at path: EditPath) {
        if let condition { entries.append(Entry(path: path, condition: condition)) }
    }

    /// - Parameter root: `nil` if the dataset has no version.
    func checkEntries(below root: CID?, in tree: TreeReader) async throws {
        for entry in entries {
            var cid: CID?
            if let root { cid = try await tree.entry(at: entry.path, in: root)?.cid }
            try entry.condition.check("\(entry.path)", exists: cid != nil, cid: cid)
        }
    }

    func checkEntries(in view: DraftView) async throws {
        for entry in entries { try await view.check(entry.condition, at: entry.path) }
    }
}

extension DraftView {
    func check(_ condition: EntryCondition, at path: EditPath) async throws {
        let found = try await entry(at: path)
        try condition.check("\(path)", exists: found != nil, cid: found?.entry?.cid)
    }
}
