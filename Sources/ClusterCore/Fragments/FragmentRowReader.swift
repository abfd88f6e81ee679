import ErasureCoding
import Multiformats
import Pinset
import PosixIO
import ShardPlanner
import ShardReading

/// Reads each row of a coded shard from exactly k fragments. A fragment that fails is replaced
/// from that row on, and is tried again only if the others fail too.
struct FragmentRowReader: Sendable {
    private typealias Source = FragmentSources.Source

    /// The sections of one row, ready to decode.
    struct Row: Sendable {
        let decoder: FragmentDecoder
        let sections: [[UInt8]]
        let trailer: FragmentTrailer
    }

    private struct SourceFailure: Error {
        let source: FragmentSources.Source
        let cause: any Error
    }

    /// Consecutive bytes of a fragment file.
    private struct Span: Sendable {
        let start: Int
        let bytes: [UInt8]

        func bytes(in range: Range<Int>) -> [UInt8]? {
            guard range.lowerBound >= start, range.upperBound <= start + bytes.count else {
                return nil
            }
            return Array(bytes[(range.lowerBound - start)..<(range.upperBound - start)])
        }
    }

    /// 4 MiB, for which a hard disk spends about a quarter of its time seeking.
    private static let maximumRowsPerRead = 16

    let layout: FragmentLayout
    /// For how long a row waits for unreachable holders that it needs.
    var outageLimit = Duration.zero
    private let shard: CID
    private let files: any FragmentFiles
    private let hashers: WorkerPool
    private let rowsPerRead: Int
    private var candidates: [Source]
    /// What has been read ahead from the current sources.
    private var spans: [Source: Span] = [:]
    private var current: (sources: [Source], decoder: FragmentDecoder, trailer: FragmentTrailer)?

    /// - Parameter bufferByteCount: Memory for reading ahead. At least one row is read at a time.
    init(
        _ sources: FragmentSources, files: any FragmentFiles, hashers: WorkerPool,
        bufferByteCount: Int
    ) {
        layout = sources.layout
        let rowByteCount = layout.dataCount * FragmentLayout.cellByteCount
        rowsPerRead = min(max(1, bufferByteCount / rowByteCount), Self.maximumRowsPerRead)
        shard = sources.shard.cid
        candidates = sources.candidates
        self.files = files
        self.hashers = hashers
    }

    /// - Parameter decode: Runs on the hashing pool, and again after it finds a corrupt section.
    mutating func read<Value: Sendable>(
        row: Int, _ decode: @escaping @Sendable (Row) throws -> Value
    ) async throws -> Value {
        try await TransferFailure.retryingWhileTransient(for: outageLimit) {
            try await readFromAnySources(row: row, decode)
        }
    }

    private mutating func readFromAnySources<Value: Sendable>(
        row: Int, _ decode: @escaping @Sendable (Row) throws -> Value
    ) async throws -> Value {
        var failures: [SourceFailure] = []
        while true {
            let sources = try chooseSources(after: failures)
            do {
                return try await read(row: row, from: sources, decode)
            } catch let failure as SourceFailure {
                try Task.checkCancellation()
                failures.append(failure)
                candidates = candidates.filter { $0 != failure.source } + [failure.source]
                if failure.source.isGood, !(failure.cause is BlockUnavailable) {
                    await files.suspect(failure.source)
                }
            }
        }
    }

    private func chooseSources(after failures: [SourceFailure]) throws -> [Source] {
        let failed = failures.map(\.source)
        var numbers: Set<Int> = []
        let usable = candidates.filter {
            !failed.contains($0) && numbers.insert($0.number).inserted
        }
        guard usable.count < layout.dataCount else { return Array(usable.prefix(layout.dataCount)) }
        let causes = failures.map { "; on \($0.source.holder): \($0.cause)" }
        var failure = TransferFailure(
            "shard \(shard) needs \(layout.dataCount) readable fragments, found \(usable.count)"
                + causes.joined(),
            isTransient: failures.contains { $0.cause is BlockUnavailable })
        failure.isHopeless =
            !failure.isTransient && !failed.isEmpty && !failed.contains(where: \.isGood)
        throw failure
    }

    private mutating func read<Value: Sendable>(
        row: Int, from sources: [Source], _ decode: @escaping @Sendable (Row) throws -> Value
    ) async throws -> Value {
        let (decoder, trailer) = try await prepare(sources)
        let sections = try await fetch(
            layout.sectionRange(row: row), from: sources,
            readingUpTo: layout.sectionRange(row: min(row + rowsPerRead, layout.rowCount) - 1)
                .upperBound)
        let input = Row(decoder: decoder, sections: sections, trailer: trailer)
        do {
            return try await hashers.run { try decode(input) }
        } catch let error as ErasureError {
            guard case .corruptFragment(let number, _) = error,
                let source = sources.first(where: { $0.number == number })
            else { throw error }
            throw SourceFailure(source: source, cause: error)
        }
    }

    /// Checks the trailers of new sources: the rows of a swapped file would match their checksums.
    private mutating func prepare(
        _ sources: [Source]
    ) async throws -> (FragmentDecoder, FragmentTrailer) {
        if let current, current.sources == sources { return (current.decoder, current.trailer) }
        let range = layout.trailerSectionRange
        let sections = try await fetch(range, from: sources, readingUpTo: range.upperBound)
        let trailers = try zip(sources, sections).map { try trailer(of: $0, section: $1) }
        let decoder = try FragmentDecoder(layout, sources: sources.map(\.number))
        current = (sources, decoder, trailers[0])
        return (decoder, trailers[0])
    }

    private func trailer(of source: Source, section: [UInt8]) throws -> FragmentTrailer {
        do {
            let found = try FragmentTrailer(section: section)
            guard found.shard == shard, found.number == source.number, found.layout == layout else {
                throw ErasureError.corruptFragment(
                    number: source.number,
                    reason: "its file is fragment \(found.number) of shard \(found.shard)")
            }
            return found
        } catch {
            throw SourceFailure(source: source, cause: error)
        }
    }

    private mutating func fetch(
        _ range: Range<Int>, from sources: [Source], readingUpTo end: Int
    ) async throws -> [[UInt8]] {
        var sections = sources.map { spans[$0]?.bytes(in: range) }
        let missing = sources.indices.filter { sections[$0] == nil }
        spans = spans.filter { source, _ in
            sources.firstIndex(of: source).map { !missing.contains($0) } ?? false
        }
        let loaded = try await withThrowingTaskGroup(of: (Int, [UInt8]).self) { [files] group in
            for index in missing {
                group.addTask {
                    let bytes = try await Self.load(
                        range, upTo: end, of: sources[index], from: files)
                    return (index, bytes)
                }
            }
            var loaded: [(Int, [UInt8])] = []
            for try await result in group { loaded.append(result) }
            return loaded
        }
        for (index, bytes) in loaded {
            sections[index] = Array(bytes.prefix(range.count))
            spans[sources[index]] = Span(start: range.lowerBound, bytes: bytes)
        }
        return sections.compactMap(\.self)
    }

    private static func load(
        _ range: Range<Int>, upTo end: Int, of source: Source, from files: any FragmentFiles
    ) async throws -> [UInt8] {
        do {
            do {
                return try await files.bytes(range.lowerBound..<end, of: source)
            } catch is BlockDamaged where end > range.upperBound {
                // A bad sector or the end of a truncated file may lie in a later row.
                return try await files.bytes(range, of: source)
            }
        } catch {
            throw SourceFailure(source: source, cause: error)
        }
    }
}
