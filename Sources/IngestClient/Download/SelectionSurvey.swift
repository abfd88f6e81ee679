import FileImport
import Multiformats

/// Finds the size of a selection by reading directories, concurrently with the download.
struct SelectionSurvey {
    let selection: EntrySelection
    let source: any BlockSupply

    /// Subtracts each entry that is not selected from the meter's total.
    func run(from root: UnixFSItem, meter: ProgressMeter) async {
        var open = [entries(of: root, at: [], selection.rootScope)]
        while let directory = open.last, !Task.isCancelled {
            // The download reports what cannot be read. Here it only stays in the total.
            switch try? await directory.next() {
            case nil, .node: continue
            case .done: open.removeLast()
            case .entry(let entry, let choice):
                if choice.isComplete { continue }
                if !choice.isSkipped {
                    guard let item = try? UnixFSItem(entry.cid, await source.probe(entry.cid))
                    else { continue }
                    if item.node.isDirectory,
                        [.searched, .selected].contains(choice.directoryScope)
                    {
                        let path = directory.path + [entry.name]
                        open.append(entries(of: item, at: path, choice.directoryScope))
                    }
                    if choice.takes(isDirectory: item.node.isDirectory) { continue }
                }
                meter.totalByteCount = meter.totalByteCount.map {
                    max(0, $0 - Int(clamping: entry.tsize))
                }
            }
        }
    }

    private func entries(of item: UnixFSItem, at path: [[UInt8]], _ scope: EntrySelection.Scope)
        -> SelectedEntries
    {
        SelectedEntries(of: item, at: path, scope, selection, source, for: .measurement)
    }
}
