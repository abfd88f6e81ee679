import FileImport
import Importer
import Multiformats
import Synchronization

/// Finds the size of a selection by reading directories, concurrently with the download.
final class SelectionSurvey: Sendable {
    private let traversal: TreeTraversal
    /// A lock, because concurrent tasks lower the meter's total.
    private let meter: Mutex<ProgressMeter>

    init(_ traversal: TreeTraversal, meter: ProgressMeter) {
        self.traversal = traversal
        self.meter = Mutex(meter)
    }

    /// Subtracts each entry that is not selected from the meter's total.
    func run(from root: UnixFSItem) async {
        await measure(root, at: [], traversal.selection.rootScope)
    }

    private func measure(_ item: UnixFSItem, at path: [[UInt8]], _ scope: EntrySelection.Scope)
        async
    {
        var visit = TreeTraversal.Visit(path: path, scope: scope) { entry, _ in
            // The download reports what cannot be read. Here it only stays in the total.
            try? await self.measure(entry)
        }
        visit.pruned = { self.subtract($0) }
        try? await traversal.visit(item, nil, visit)
    }

    private func measure(_ entry: TreeTraversal.Entry) async throws {
        let choice = entry.choice
        if choice.isComplete { return }
        if !choice.isSkipped {
            let directory = try await traversal.directory(entry)
            if let directory, [.searched, .selected].contains(choice.directoryScope) {
                await measure(directory, at: entry.path, choice.directoryScope)
            }
            if choice.takes(isDirectory: directory != nil) { return }
        }
        subtract(entry.link.tsize)
    }

    private func subtract(_ byteCount: UInt64) {
        meter.withLock { meter in
            meter.totalByteCount = meter.totalByteCount.map {
                max(0, $0 - Int(clamping: byteCount))
            }
        }
    }
}
