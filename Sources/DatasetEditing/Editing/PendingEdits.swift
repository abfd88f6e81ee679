import Importer
import Multiformats
import Spill

/// Collects the edits of one directory's entries, and returns them in the order of their hashes.
final class PendingEdits {
    /// Everything that was added for one name.
    struct Item {
        let name: [UInt8]
        /// Whether `result` is the new entry, so that nothing else applies.
        var isComplete = false
        var result: TreeEntry?
        var change: PathChange?
        var source: DirectoryEntry?
    }

    private enum Tag: UInt8 {
        case result, change, replacingChange, source
    }

    private struct Record {
        let name: [UInt8]
        let tag: Tag
        let entry: TreeEntry?
    }

    private let sorter: ExternalSorter
    private var sorted: SortedRecords?
    private var following: Record?

    init(scratch: any ScratchSpace) {
        sorter = ExternalSorter(scratch: scratch, memoryByteLimit: 4 << 20)
    }

    func add(result: TreeEntry?, name: [UInt8]) throws {
        try add(Record(name: name, tag: .result, entry: result))
    }

    /// Adds a removal, or a change that sets a file or symlink.
    func add(_ change: PathChange, name: [UInt8]) throws {
        let tag: Tag = change.replaces ? .replacingChange : .change
        try add(Record(name: name, tag: tag, entry: change.file))
    }

    /// Adds an entry of a directory that is being merged.
    func add(source link: DirectoryEntry) throws {
        let entry = TreeEntry(kind: .file, cid: link.cid, cumulativeByteCount: link.tsize)
        try add(Record(name: link.name, tag: .source, entry: entry))
    }

    /// The next name's edits. Nothing can be added after the first call.
    func next(in directory: EditPath) throws -> Item? {
        if sorted == nil {
            sorted = try sorter.takeSorted()
            following = try read()
        }
        guard let name = following?.name else { return nil }
        var item = Item(name: name)
        while let record = following, record.name == name {
            switch record.tag {
            case .result: (item.isComplete, item.result) = (true, record.entry)
            case .source: item.source = record.entry?.link(named: name)
            case .change, .replacingChange:
                item.change = PathChange(
                    directory.child(name), record.entry.map { .put($0) } ?? .remove)
                item.change?.replaces = record.tag == .replacingChange
            }
            following = try read()
        }
        return item
    }

    private func add(_ record: Record) throws {
        var bytes = [UInt8](sortKey: HAMTNode.hash(record.name))
        bytes.appendRun(record.name)
        bytes.append(record.tag.rawValue)
        if let entry = record.entry {
            bytes.append(entry.kind.rawValue)
            bytes.append(entry.cid)
            bytes.appendNumber(entry.cumulativeByteCount)
            bytes.appendNumber(entry.fileByteCount)
        }
        try bytes.withUnsafeBytes(sorter.add)
    }

    private func read() throws -> Record? {
        guard let bytes = try sorted?.next() else { return nil }
        var cursor = ByteCursor(afterSortKey: bytes)
        let name = try cursor.run()
        guard let tag = Tag(rawValue: try cursor.byte()) else { throw ByteCursorError() }
        guard !cursor.isAtEnd else { return Record(name: name, tag: tag, entry: nil) }
        guard let kind = EntryKind(rawValue: try cursor.byte()) else { throw ByteCursorError() }
        let entry = try TreeEntry(
            kind: kind, cid: cursor.cid(), cumulativeByteCount: cursor.number(),
            fileByteCount: cursor.number())
        return Record(name: name, tag: tag, entry: entry)
    }
}

extension [UInt8] {
    /// The start of a record that sorts by this number.
    init(sortKey: UInt64) {
        self.init()
        reserveCapacity(128)
        Swift.withUnsafeBytes(of: sortKey.bigEndian) { append(contentsOf: $0) }
    }
}

extension ByteCursor {
    init(afterSortKey record: UnsafeRawBufferPointer) {
        self.init(UnsafeRawBufferPointer(rebasing: record[MemoryLayout<UInt64>.size...]))
    }
}
