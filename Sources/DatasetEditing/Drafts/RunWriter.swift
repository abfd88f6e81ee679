import Importer
import Multiformats

package struct RunSummary: Equatable, Sendable {
    package let root: CID
    package let changeCount: Int
    /// The total length of the files that it sets.
    package let fileByteCount: Int
}

/// Writes sorted changes as a run, with one open node per level.
package struct RunWriter: Sendable {
    private struct Level {
        var items: [UInt8] = []
        var itemCount = 0
    }

    private let linksFiles: Bool
    private let nodeByteCount: Int
    /// The leaf first.
    private var levels = [Level()]
    private var last: EditPath?
    private var changeCount = 0
    private var fileByteCount = 0

    /// - Parameters:
    ///   - linksFiles: If false, CIDs are stored as plain bytes, which a DAG walk does not follow.
    ///   - nodeByteCount: A node is closed when it has this size and at least two items.
    package init(linksFiles: Bool = true, nodeByteCount: Int = 16 << 10) {
        self.linksFiles = linksFiles
        self.nodeByteCount = nodeByteCount
    }

    package static func write(
        _ changes: any ChangeSource, linksFiles: Bool = true, emit: BlockSink
    ) async throws -> RunSummary {
        var (changes, writer) = (changes, RunWriter(linksFiles: linksFiles))
        while let change = try await changes.next() { try await writer.append(change, emit: emit) }
        return try await writer.finish(emit: emit)
    }

    /// - Throws: `unsorted`, `directoryInRun`, `attributesTooLarge`, or what `emit` throws.
    package mutating func append(_ change: PathChange, emit: BlockSink) async throws {
        if let last, change.path <= last { throw EditError.unsorted(change.path) }
        try change.checkStorable()
        var level = 0
        while levels[level].items.count >= nodeByteCount, levels[level].itemCount >= 2 {
            try await close(level, emit: emit)
            level += 1
        }
        add(change.encoded(linksFiles: linksFiles), to: 0)
        last = change.path
        changeCount += 1
        fileByteCount = fileByteCount.saturating(Int(clamping: change.file?.fileByteCount ?? 0))
    }

    package mutating func finish(emit: BlockSink) async throws -> RunSummary {
        for level in levels.indices.dropLast() { try await close(level, emit: emit) }
        let root = try await write(levels.count - 1, emit: emit)
        return RunSummary(root: root, changeCount: changeCount, fileByteCount: fileByteCount)
    }

    private mutating func add(_ item: CBOR, to level: Int) {
        if level == levels.count { levels.append(Level()) }
        item.append(to: &levels[level].items)
        levels[level].itemCount += 1
    }

    private mutating func close(_ level: Int, emit: BlockSink) async throws {
        guard let last else { preconditionFailure("only a run with changes has several nodes") }
        let cid = try await write(level, emit: emit)
        levels[level] = Level()
        add(RunNode.Child(last: last, cid: cid).encoded, to: level + 1)
    }

    private func write(_ level: Int, emit: BlockSink) async throws -> CID {
        let block = RunNode.block(
            of: levels[level].items, count: levels[level].itemCount, isLeaf: level == 0)
        let cid = try BlockHasher(.sha2_256).cid(version: .v1, codec: .dagCBOR, block)
        try await emit(cid, block)
        return cid
    }
}
