import DatasetIndex
import PosixIO
import ShardPlanner
import Spill
import Synchronization

/// Runs index queries on cached pages, and fetches the missing pages of many queries together.
final class IndexPageCache: Sendable {
    fileprivate struct Key: Hashable {
        let index: UploadID
        let isProven: Bool
        let page: Int

        init(_ index: StoredIndex, page: Int) {
            (self.index, isProven, self.page) = (index.upload, index.provesPages, page)
        }
    }

    /// A remote index up to this size is fetched whole, so that later lookups need no round trip.
    private static let smallIndexPageCount = 240
    /// Neighbouring nodes are usually read together.
    private static let skeletonClusterPageCount = 8

    private let shards: ShardReader
    fileprivate let pages = SharedCache<Key, [UInt8]>(
        capacity: MemoryBudget.current.scaled(24 << 20) / IndexPage.contentByteCount)
    private let fetching = ReadBudget(limit: 16 << 20)

    init(shards: ShardReader) {
        self.shards = shards
    }

    /// Returns `query` for each input. A query is repeated until it finds all its pages.
    func run<Input, Output>(
        _ inputs: [Input], on index: StoredIndex, _ query: (IndexReader, Input) throws -> Output
    ) async throws -> [Output] {
        let view = PageView(cache: self, index: index)
        var outputs = [Output?](repeating: nil, count: inputs.count)
        var reservation: ReadBudget.Reservation?
        defer { withExtendedLifetime(reservation) {} }
        while true {
            var missing: Set<Int> = []
            let reader = try Self.collecting(&missing) {
                try IndexReader(view, byteCount: index.byteCount, root: index.root)
            }
            if let reader {
                for number in inputs.indices where outputs[number] == nil {
                    outputs[number] = try Self.collecting(&missing) {
                        try query(reader, inputs[number])
                    }
                }
            }
            if missing.isEmpty { return outputs.compactMap { $0 } }
            let numbers = pagesToFetch(
                for: missing, of: index, skeletonOffset: reader?.skeletonOffset)
            if reservation == nil {
                reservation = try await fetching.reserve(
                    2 * max(numbers.count, inputs.count) * IndexPage.contentByteCount)
            }
            for (number, page) in zip(numbers, try await index.provenPages(numbers, from: shards)) {
                if missing.contains(number) { view.pin(try page.get().content, as: number) }
                guard case .success(let found) = page else { continue }
                pages.insert(found.content, for: Key(index, page: number))
            }
        }
    }

    func removeAll() { pages.removeAll() }

    private static func collecting<Value>(_ missing: inout Set<Int>, _ body: () throws -> Value)
        throws -> Value?
    {
        do {
            return .some(try body())
        } catch let error as PageView.Missing {
            missing.formUnion(error.pages)
            return .none
        }
    }

    private func pagesToFetch(for missing: Set<Int>, of index: StoredIndex, skeletonOffset: Int?)
        -> [Int]
    {
        guard !index.isLocal else { return missing.sorted() }
        if index.pageCount <= Self.smallIndexPageCount { return Array(0..<index.pageCount) }
        var numbers = missing
        let firstSkeletonPage = (skeletonOffset ?? index.byteCount) / IndexPage.contentByteCount
        for page in missing
        where page >= firstSkeletonPage && numbers.count < Self.smallIndexPageCount {
            let start = page - page % Self.skeletonClusterPageCount
            numbers.formUnion(start..<min(start + Self.skeletonClusterPageCount, index.pageCount))
        }
        return numbers.sorted()
    }
}

/// The pages of one index that are in memory. It pins those it uses, so that eviction cannot make
/// a query repeat forever.
private final class PageView: PositionedReader, Sendable {
    struct Missing: Error {
        let pages: [Int]
    }

    private let cache: IndexPageCache
    private let index: StoredIndex
    /// Uncontended: `IndexReader` requires a `Sendable` source.
    private let pinned = Mutex<[Int: [UInt8]]>([:])

    init(cache: IndexPageCache, index: StoredIndex) {
        self.cache = cache
        self.index = index
    }

    func pin(_ page: [UInt8], as number: Int) { pinned.withLock { $0[number] = page } }

    func read(at offset: UInt64, into bytes: UnsafeMutableRawBufferPointer) throws {
        var missing: [Int] = []
        var done = 0
        while done < bytes.count {
            let (number, start) = (Int(offset) + done).quotientAndRemainder(
                dividingBy: IndexPage.contentByteCount)
            let count = min(IndexPage.contentByteCount - start, bytes.count - done)
            if let page = page(number) {
                page[start..<start + count].withUnsafeBytes {
                    UnsafeMutableRawBufferPointer(rebasing: bytes[done...]).copyMemory(from: $0)
                }
            } else {
                missing.append(number)
            }
            done += count
        }
        guard missing.isEmpty else { throw Missing(pages: missing) }
    }

    private func page(_ number: Int) -> [UInt8]? {
        if let page = pinned.withLock({ $0[number] }) { return page }
        guard let page = cache.pages[IndexPageCache.Key(index, page: number)] else {
            return nil
        }
        pin(page, as: number)
        return page
    }
}
