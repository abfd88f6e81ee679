import Importer
import Multiformats
import PosixIO

/// Looks files up in a `HashCache`, in the order of the walk.
package struct HashCacheReader {
    package struct Record {
        let key: [UInt8]
        /// Empty if the file had changed too recently to be trusted.
        let stamp: [UInt8]
        package let file: HashedFile
        /// Whether it was recorded under another path.
        var isBorrowed = false

        package func matches(_ current: FileStamp?) -> Bool {
            current.map { $0.bytes == stamp && ($0.isPrecise || !isBorrowed) } ?? false
        }
    }

    private let cache: HashCache
    private var file: FileDescriptor?
    private var offset = 0
    private var records: ArraySlice<Record> = []
    /// The root of the recorded import; `nil` if the cache is absent, or once it proves corrupt.
    package private(set) var root: CID?

    package init(_ cache: HashCache) {
        self.cache = cache.readable
        do {
            file = try FileDescriptor(self.cache.path, for: .read)
            root = try CID(bytes: readFrame())
            offset = HashCache.headerByteCount
        } catch {
            // Without a usable cache every file is hashed, and the cache is written again.
            file = nil
        }
    }

    package mutating func record(for path: ImportPath) -> Record? {
        guard root != nil else { return nil }
        let key = cache.key(of: path)
        while let next = peek() {
            if next.key == key { return records.removeFirst() }
            guard next.key.lexicographicallyPrecedes(key) else { break }
            records.removeFirst()
        }
        return nil
    }

    /// The next record, for a caller that reads them all.
    package mutating func next() -> Record? { peek().map { _ in records.removeFirst() } }

    private mutating func peek() -> Record? {
        guard records.isEmpty, file != nil else { return records.first }
        do {
            records = try readFrame().withUnsafeBytes(Self.decode)[...]
            for index in records.indices where cache.isBorrowed { records[index].isBorrowed = true }
        } catch {
            root = nil
        }
        if records.isEmpty { file = nil }
        return records.first
    }

    private mutating func readFrame() throws -> [UInt8] {
        guard let file else { return [] }
        let payload = try cache.readFrame(of: file, at: offset)
        offset += HashCache.frameHeadByteCount + payload.count
        return payload
    }

    package static func decode(_ payload: UnsafeRawBufferPointer) throws -> [Record] {
        var cursor = ByteCursor(payload)
        var records: [Record] = []
        while !cursor.isAtEnd {
            let (key, stamp) = (try cursor.run(), try cursor.run())
            let file = try HashedFile(
                cid: cursor.cid(), cumulativeByteCount: cursor.number(),
                fileByteCount: cursor.number())
            records.append(Record(key: key, stamp: stamp, file: file))
        }
        return records
    }
}
