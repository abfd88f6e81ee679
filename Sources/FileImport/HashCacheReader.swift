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

        package func matches(_ current: FileStamp?) -> Bool { current?.bytes == stamp }
    }

    private static let frameByteLimit = 1 << 20

    private let cache: HashCache
    private var file: FileDescriptor?
    private var offset = 0
    private var records: ArraySlice<Record> = []
    /// The root of the recorded import; `nil` if the cache is absent, or once it proves corrupt.
    package private(set) var root: CID?

    package init(_ cache: HashCache) {
        self.cache = cache
        do {
            file = try FileDescriptor(cache.path, for: .read)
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

    private mutating func peek() -> Record? {
        guard records.isEmpty, file != nil else { return records.first }
        do {
            records = try readFrame().withUnsafeBytes(Self.decode)[...]
        } catch {
            root = nil
        }
        if records.isEmpty { file = nil }
        return records.first
    }

    private mutating func readFrame() throws -> [UInt8] {
        guard let file else { return [] }
        let head = try file.readAll(count: HashCache.frameHeadByteCount, at: offset)
        let byteCount = head.prefix(4).reduce(0) { $0 << 8 | Int($1) }
        guard byteCount <= Self.frameByteLimit else { throw ByteCursorError() }
        let payload = try file.readAll(count: byteCount, at: offset + head.count)
        guard try cache.frameHead(payload) == head else { throw ByteCursorError() }
        offset += head.count + byteCount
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
