import DatasetIndex
import Multiformats
import PosixIO

/// Recognizes the files of dataset indexes by their content, because no root record lists them.
package enum IndexFiles {
    private static let magic = Array("ingidx".utf8)

    /// A file that cannot be read does not count as an index.
    package static func find(among paths: [String]) -> Set<String> {
        var parts: [UInt64: [(path: String, isFull: Bool)]] = [:]
        for path in paths {
            guard let part = try? describe(path) else { continue }
            parts[part.firstPage, default: []].append((path, part.isFull))
        }
        // Only the first part has a signature, so a later one must follow a full part.
        var found: Set<String> = []
        var page: UInt64 = 0
        while let files = parts[page] {
            found.formUnion(files.map { $0.path })
            guard files.contains(where: { $0.isFull }) else { break }
            page += UInt64(IndexPage.maximumCountPerFile)
        }
        return found
    }

    private static func describe(_ path: String) throws -> (firstPage: UInt64, isFull: Bool)? {
        let file = try FileDescriptor(path, for: .read)
        let size = try file.loadByteCount()
        let start = try file.readAll(count: min(size, 3 * IndexPage.blockByteCount), at: 0)
        var reader = CARReader()
        var first: UInt64?
        var count: UInt64 = 0
        for case .section(let section) in try start.withUnsafeBytes({ try reader.feed($0) })
        where section.cid.codec != .dagCBOR {
            let content = section.block.dropFirst(IndexPage.prefixByteCount)
            let number = section.block.prefix(IndexPage.prefixByteCount)
                .reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
            first = first ?? number
            guard section.cid.codec == .raw, number &- count == first,
                (1...IndexPage.contentByteCount).contains(content.count),
                number > 0 || content.starts(with: magic)
            else { return nil }
            count += 1
        }
        return first.map { ($0, size >= IndexPage.shardLimitByteCount) }
    }
}
