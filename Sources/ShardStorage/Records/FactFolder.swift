import Pinset
import PosixIO

/// The folder `facts` of a data directory or a disk, with one file for each page. Its functions block.
///
/// A file has the facts as a DAG-CBOR list, followed by their XXH64 checksum.
package struct FactFolder: Sendable {
    private static let checksumByteCount = 8

    private let top: String

    package init(in directory: String) { top = directory }

    private var path: String { top + "/facts" }

    /// Writes the pages that these facts change, durably.
    ///
    /// - Parameters:
    ///   - isAfterGap: See `FactTable.update`.
    ///   - whenCorrupt: Called before a corrupt page is replaced with only these facts.
    package func update(with facts: [Fact], isAfterGap: Bool, whenCorrupt: () -> Void) throws {
        for (page, news) in Dictionary(grouping: facts, by: \.page) {
            let saved = try load(page)
            if saved == nil, try FileSystem.loadStatus(path + "/" + Self.name(of: page)) != nil {
                whenCorrupt()
            }
            var table = FactTable(saved ?? [])
            guard table.update(with: news, isAfterGap: isAfterGap) else { continue }
            try save(checksummed: Fact.encoded(table.all), as: Self.name(of: page))
        }
    }

    /// - Parameter whenCorrupt: Receives the path of each page that is omitted.
    package func loadAll(
        _ kinds: [Fact.Kind] = Fact.Kind.allCases, whenCorrupt: (String) -> Void = { _ in }
    ) throws -> [Fact] {
        try loadPages().filter { kinds.contains($0.kind) }.flatMap { page in
            if let facts = try load(page) { return facts }
            whenCorrupt(path + "/" + Self.name(of: page))
            return []
        }
    }

    package func removePages(_ kind: Fact.Kind, below key: UInt64) throws {
        let first = Fact.Page(kind, containing: key)
        for page in try loadPages() where page.kind == kind && page.number < first.number {
            try FileSystem.removeFile(path + "/" + Self.name(of: page))
        }
    }

    /// The last epoch in which a daemon has taken in what this holder knows.
    package func loadEpoch() throws -> Int {
        guard try FileSystem.loadStatus(path + "/epoch") != nil else { return 0 }
        // A corrupt file only repeats that step.
        return Int(String(decoding: try FileSystem.loadFile(path + "/epoch"), as: UTF8.self)) ?? 0
    }

    package func saveEpoch(_ epoch: Int) throws { try save(Array("\(epoch)".utf8), as: "epoch") }

    /// `nil` for a missing or corrupt mark, which the next one replaces.
    package func loadMark() throws -> LogMark? {
        try load(checksummed: "mark").flatMap { try? LogMark(decoding: $0) }
    }

    package func save(_ mark: LogMark) throws { try save(checksummed: mark.encoded, as: "mark") }

    private func save(checksummed bytes: [UInt8], as name: String) throws {
        try save(bytes + Self.checksum(of: bytes), as: name)
    }

    /// Never creates the folder below the mount point of a missing disk.
    private func save(_ bytes: [UInt8], as name: String) throws {
        if try FileSystem.loadStatus(path) == nil {
            _ = try FileDescriptor(top + "/shards", for: .read)
            try FileSystem.makeDirectory(path)
        }
        try FileSystem.saveFile(path + "/" + name, bytes)
    }

    private func loadPages() throws -> [Fact.Page] {
        try FileSystem.loadNames(ifPresent: path).compactMap { name in
            let parts = name.split(separator: "-")
            guard parts.count == 2, let kind = Fact.Kind(rawValue: String(parts[0])) else {
                return nil
            }
            return UInt64(parts[1]).map { Fact.Page(kind, number: $0) }
        }
    }

    /// `nil` for a missing or corrupt page.
    private func load(_ page: Fact.Page) throws -> [Fact]? {
        // The caller treats a page that cannot be decoded like a corrupt one.
        try load(checksummed: Self.name(of: page)).flatMap { try? Fact.list(decoding: $0) }
    }

    private func load(checksummed name: String) throws -> [UInt8]? {
        let file: [UInt8]
        do {
            file = try FileSystem.loadFile(path + "/" + name, byteLimit: 1 << 30)
        } catch {
            guard error.isNotFound || error.isDamage else { throw error }
            return nil
        }
        let bytes = Array(file.dropLast(Self.checksumByteCount))
        guard file.suffix(Self.checksumByteCount).elementsEqual(Self.checksum(of: bytes)) else {
            return nil
        }
        return bytes
    }

    private static func name(of page: Fact.Page) -> String {
        "\(page.kind.rawValue)-\(page.number)"
    }

    static func checksum(of bytes: [UInt8]) -> [UInt8] {
        withUnsafeBytes(of: XXH64.hash(bytes).littleEndian, Array.init)
    }
}
