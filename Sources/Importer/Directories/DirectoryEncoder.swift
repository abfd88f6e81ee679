import Multiformats

/// Encodes one directory outside of an import, with the importer's builders.
package struct DirectoryEncoder {
    private let metadata: EntryMetadata
    private var emitter: BlockEmitter
    private var hamt: HAMTBuilder?
    /// All entry records of a basic directory, or the last one of a HAMT.
    private var records: [UInt8] = []

    package enum Form {
        case block(DirectoryTotals)
        case hamt(fanout: Int)
    }

    /// - Parameters:
    ///   - metadata: Stored as it is.
    ///   - path: Of the directory, for errors.
    package init(
        _ form: Form, options: ImportOptions, metadata: EntryMetadata, path: [UInt8]
    ) throws(ImportError) {
        self.metadata = metadata
        emitter = try BlockEmitter(options, sink: nil)
        emitter.owner = path
        switch form {
        case .block(let totals):
            try DirectoryBuilder.checkBlockSize(totals, metadata: metadata, path: path)
        case .hamt(let fanout): hamt = HAMTBuilder(fanout: fanout)
        }
    }

    /// Adds an entry. A HAMT needs its entries and shards in the order of their hashes.
    package mutating func append(_ entry: DirectoryEntry) throws(ImportError) {
        guard entry.name.count <= UInt16.max else {
            throw .nameTooLong(name: entry.name, byteCount: entry.name.count)
        }
        try append(entry, hash: HAMTNode.hash(entry.name), minimumLevel: 0)
    }

    /// Adds an unchanged shard of a HAMT with everything below it.
    ///
    /// - Parameters:
    ///   - firstHash: That of its `HAMTNode.Position`, like `level`.
    package mutating func appendShard(
        _ cid: CID, tsize: UInt64, firstHash: UInt64, level: Int
    ) throws(ImportError) {
        precondition(hamt != nil, "only a HAMT has shards")
        try append(
            DirectoryEntry(name: [], cid: cid, tsize: tsize), hash: firstHash,
            minimumLevel: level - 1)
    }

    /// Encodes the remaining blocks.
    ///
    /// - Returns: The link to the directory, without a name.
    package mutating func finish() throws(ImportError) -> DirectoryEntry {
        let root: Subtree
        if var hamt {
            root = try hamt.finish(metadata: metadata, emitter: &emitter)
        } else {
            root = try DirectoryBuilder.buildBlock(records, metadata: metadata, emitter: &emitter)
        }
        return DirectoryEntry(name: [], cid: root.cid, tsize: root.cumulativeByteCount)
    }

    /// The blocks that were completed since the last call, children first.
    package mutating func takeOutput() -> [ImportOutput] { emitter.takeOutput() }

    private mutating func append(
        _ link: DirectoryEntry, hash: UInt64, minimumLevel: Int
    ) throws(ImportError) {
        if hamt != nil { records.removeAll(keepingCapacity: true) }
        // The builders ignore the kind.
        let entry = NewEntry(
            kind: .file, name: link.name, hash: hash, cid: link.cid, tsize: link.tsize)
        EntryRecord.append(entry, to: &records)
        let records = records
        try records.withUnsafeBufferPointer { (bytes) throws(ImportError) in
            let record = EntryRecord(in: UnsafeRawBufferPointer(bytes), at: 0)
            try hamt?.append(record, minimumLevel: minimumLevel, emitter: &emitter)
        }
    }
}
