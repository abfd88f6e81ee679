import ImportPipeline
import Importer
import Multiformats
import PosixIO

/// The leaves at the start of an unchanged file that a `HashJournal` lists and the service has.
///
/// They stay in the journal until they are needed, because a file can have millions.
package struct StoredPrefix: Sendable {
    /// Reads the records of one file from a run.
    private struct Cursor: Sendable {
        var run: JournalRun
        let key: [UInt8]
        let stamp: FileStamp
        var records: ArraySlice<ImportRecord> = []
        var offset = 0
        var root: HashedFile?

        mutating func next() throws -> ImportRecord? {
            while records.isEmpty {
                guard let segment = run.takeSegment(of: key, stamp, at: offset) else { return nil }
                records = try ImportRecord.decodeAll(segment.records)[...]
                root = segment.root
            }
            let record = records.removeFirst()
            offset += record.leaf?.fileByteCount ?? 0
            return record
        }
    }

    private var cursor: Cursor
    /// The records that `next` has yet to return.
    private(set) var recordCount = 0
    /// Where the rest of the file begins.
    package private(set) var byteCount = 0
    /// Whether it includes the end of the file.
    private(set) var isComplete = false
    /// Set if the file was hashed to its end, even if not all of it is stored.
    private(set) var root: HashedFile?

    /// - Parameter run: It has skipped the files before this one.
    init(of key: [UInt8], _ stamp: FileStamp, in run: JournalRun, isStored: (CID) throws -> Bool)
        throws
    {
        cursor = Cursor(run: run, key: key, stamp: stamp)
        var scan = cursor
        var hasGap = false
        while let record = try scan.next() {
            if !hasGap, let leaf = record.leaf { hasGap = try !isStored(leaf.cid) }
            guard !hasGap else { continue }
            recordCount += 1
            byteCount = scan.offset
            if case .leaf = record { continue }
            isComplete = true
        }
        root = scan.root
    }

    mutating func next() throws -> ImportRecord? {
        guard recordCount > 0 else { return nil }
        guard let record = try cursor.next() else {
            throw SourceError(
                "\(cursor.run.file.path) in the hash cache can no longer be read; "
                    + "run the same command again")
        }
        recordCount -= 1
        return record
    }
}

extension ImportRecord {
    /// The leaf that this step adds to a file.
    var leaf: (cid: CID, fileByteCount: Int)? {
        switch self {
        case .leaf(let cid, let chunkByteCount): (cid, chunkByteCount)
        case .endFileOfOneLeaf(let leaf): (leaf.cid, leaf.fileByteCount)
        case .beginFile, .endFile, .directory, .symlink, .hardLink, .specialFile: nil
        }
    }
}
