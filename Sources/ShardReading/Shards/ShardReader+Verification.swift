import Hashing
import Importer
import Multiformats
import NIOCore
import PosixIO
import ShardStorage

/// A block and the position of its bytes in a shard file.
package struct LocatedBlock: Equatable, Sendable {
    package let cid: CID
    package let shard: CID
    package let offset: Int
    package let byteCount: Int
    /// Set if the file has the block's envelope at `offset`.
    package let envelopeByteCount: Int?

    package init(cid: CID, shard: CID, offset: Int, byteCount: Int, envelopeByteCount: Int? = nil) {
        self.cid = cid
        self.shard = shard
        self.offset = offset
        self.byteCount = byteCount
        self.envelopeByteCount = envelopeByteCount
    }

    static func byteCountLimit(of cid: CID) -> Int {
        cid.isEnvelope ? BlockEnvelope.maximumByteCount : ReadingLimits.maximumBlockByteCount
    }

    /// Of the stored bytes.
    var range: Range<Int> { offset..<offset + (envelopeByteCount ?? byteCount) }

    /// - Returns: The unverified block, or `nil` if its envelope is corrupt.
    func decode(_ stored: ByteBuffer) throws -> ByteBuffer? {
        envelopeByteCount == nil ? stored : try BlockCodec.block(in: stored)
    }
}

/// A block whose bytes have not been verified yet.
private struct FetchedBlock: VerifiableBlock, Sendable {
    let cid: CID
    let bytes: ByteBuffer

    func withBytes<Value>(_ body: (UnsafeRawBufferPointer) -> Value) -> Value {
        bytes.withUnsafeReadableBytes(body)
    }
}

/// Reads that check their bytes and try other files after a mismatch.
extension ShardReader {
    /// `number` identifies the range.
    typealias Candidate = (number: Int, fetched: Fetched)
    /// Returns the content of each range, or `nil` for one that is corrupt.
    typealias Check = @Sendable ([Candidate]) async throws -> [ByteBuffer?]
    typealias Verified = Result<ByteBuffer, ReadFailure>

    /// Reads blocks and verifies them against their CIDs. A batch of 2 to 4 MiB is efficient.
    package func blocks(_ wanted: [LocatedBlock]) async throws -> [ByteBuffer] {
        try zip(wanted, await outcomes(of: wanted)).map { block, outcome in
            try outcome.mapError { $0.error(for: block.cid) }.get()
        }
    }

    /// - Parameter ticket: Allows hashing to be delayed, to share a pass with other reads.
    func outcomes(of wanted: [LocatedBlock], ticket: HashTicket? = nil) async throws
        -> [Verified]
    {
        if let large = wanted.first(where: {
            $0.byteCount > LocatedBlock.byteCountLimit(of: $0.cid)
        }
        ) {
            throw BlockReadError.tooLarge(large.cid, byteCount: large.byteCount)
        }
        let (outcomes, masked) = try await readWithRetries(
            wanted.map { ShardRange(shard: $0.shard, range: $0.range) }
        ) {
            try await verify($0.map { (wanted[$0.number], $0.fetched) }, ticket: ticket)
        }
        for block in masked.map({ wanted[$0] }) {
            environment.whenDamaged(BlockReadError.corrupt(block.cid, shard: block.shard))
        }
        return outcomes
    }

    /// - Parameter check: Runs on a hashing thread and returns which ranges are intact.
    func read(
        _ ranges: [ShardRange], check: @escaping @Sendable ([Candidate]) throws -> [Bool]
    ) async throws -> (outcomes: [Verified], masked: [Int]) {
        try await readWithRetries(ranges) { candidates in
            let verdicts = try await environment.storage.hashers.run { try check(candidates) }
            return zip(candidates, verdicts).map { $1 ? $0.fetched.bytes : nil }
        }
    }

    /// - Returns: The outcomes, and which ranges are corrupt locally but were read elsewhere.
    private func readWithRetries(
        _ ranges: [ShardRange], check: @escaping Check
    ) async throws -> (outcomes: [Verified], masked: [Int]) {
        guard !ranges.isEmpty else { return ([], []) }
        var placement = try await placement(of: Set(ranges.map(\.shard)))
        var outcomes = [Verified](repeating: .failure(ReadFailure()), count: ranges.count)
        let all = Array(ranges.indices)
        var (intact, wrong) = try await attempt(all, of: ranges, at: placement, check, &outcomes)
        if intact.count + wrong.count < ranges.count {
            // Repair or another upload may have replaced the files during the read.
            let current = try await self.placement(of: Set(ranges.map(\.shard)))
            if current.routes != placement.routes {
                placement = current
                (intact, wrong) = try await attempt(all, of: ranges, at: current, check, &outcomes)
            }
        }
        var masked: [Int] = []
        var suspects: Set<StoredFile> = []
        let marked = wrong.isEmpty ? [] : Set(placement.shards.values.flatMap(\.corruptFiles))
        for var pending in Dictionary(grouping: wrong.keys, by: { ranges[$0].shard }).values {
            var search = SuspectSearch()
            while !pending.isEmpty, let excluded = search.next() {
                placement.conditions.excluded = excluded
                let retry = try await attempt(pending, of: ranges, at: placement, check, &outcomes)
                for files in retry.wrong.values {
                    search.suspect(files)
                    if files.count == 1 { suspects.formUnion(files) }
                }
                guard !retry.intact.isEmpty else { continue }
                suspects.formUnion(excluded)
                if excluded.contains(where: { environment.storage(of: $0.peer) != nil }) {
                    masked += retry.intact
                }
                pending.removeAll(where: retry.intact.contains)
            }
            for number in pending {
                let files = wrong[number] ?? []
                // An examination would otherwise have every intact fragment read a second time.
                if windows == nil || files.isDisjoint(with: marked) { suspects.formUnion(files) }
                let content = try await combineParts(of: ranges[number], at: placement) {
                    try await check([(number, $0)])[0]
                }
                if let content { outcomes[number] = .success(content) }
            }
        }
        if windows != nil { suspects.subtract(marked) }
        for file in suspects {
            await files.requestInspection(of: file, on: placement.holders[file.peer])
        }
        return (outcomes, masked)
    }

    /// For a range that no single choice of files yields: chooses files by row, and then by sector.
    private func combineParts(
        of range: ShardRange, at placement: Placement, check: (Fetched) async throws -> ByteBuffer?
    ) async throws -> ByteBuffer? {
        if let fetched = try await fetchByRows(range, at: placement),
            let content = try await check(fetched)
        {
            return content
        }
        return try await combineSectors(of: range, at: placement, check: check)
    }

    private func attempt(
        _ numbers: [Int], of ranges: [ShardRange], at placement: Placement,
        _ check: @escaping Check,
        _ outcomes: inout [Verified]
    ) async throws -> (intact: [Int], wrong: [Int: Set<StoredFile>]) {
        var candidates: [Candidate] = []
        for (number, outcome) in zip(
            numbers, try await fetch(numbers.map { ranges[$0] }, at: placement))
        {
            switch outcome {
            case .success(let fetched): candidates.append((number, fetched))
            case .failure(let failure): outcomes[number] = .failure(failure)
            }
        }
        let contents = try await check(candidates)
        var intact: [Int] = []
        var wrong: [Int: Set<StoredFile>] = [:]
        for ((number, fetched), content) in zip(candidates, contents) {
            if let content {
                outcomes[number] = .success(content)
                intact.append(number)
            } else {
                outcomes[number] = .failure(
                    ReadFailure(corrupt: Set(fetched.files.map(\.peer)), owners: placement.owners))
                wrong[number] = Set(fetched.files)
            }
        }
        return (intact, wrong)
    }

    private func verify(
        _ blocks: [(block: LocatedBlock, fetched: Fetched)], ticket: HashTicket?
    )
        async throws -> [ByteBuffer?]
    {
        var contents = try await decode(blocks)
        var (unknown, batch) = ([Int](), BlockBatch<FetchedBlock>())
        for (number, (block, fetched)) in blocks.enumerated() {
            guard let bytes = contents[number],
                fetched.cached?.isVerified(block.cid, at: block.range) != true
            else { continue }
            unknown.append(number)
            batch.append(FetchedBlock(cid: block.cid, bytes: bytes))
        }
        let verdicts = try await batch.verdicts(
            ticket: ticket, otherwiseOn: environment.storage.hashers)
        for (number, isIntact) in zip(unknown, verdicts) {
            let (block, fetched) = blocks[number]
            if !isIntact { contents[number] = nil }
            fetched.cached?.record(block.cid, at: block.range, isIntact: isIntact)
        }
        return contents
    }

    /// Blocks without an envelope are passed on as they are.
    private func decode(_ blocks: [(block: LocatedBlock, fetched: Fetched)]) async throws
        -> [ByteBuffer?]
    {
        let job: @Sendable () throws -> [ByteBuffer?] = {
            try blocks.map { try $0.block.decode($0.fetched.bytes) }
        }
        let byteCount = blocks.reduce(0) {
            $0 + ($1.block.envelopeByteCount == nil ? 0 : $1.block.byteCount)
        }
        return try await byteCount <= HashService.inlineByteCount
            ? job() : environment.storage.hashers.run(job)
    }
}
