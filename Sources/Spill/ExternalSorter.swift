/// Sorts any number of byte records in bounded memory.
///
/// Records compare as bytes. To keep the order in which equal keys were added, append a big-endian
/// number to each. Batches that fill the memory are sorted and written to scratch files. Every 64
/// files of a tier are merged into one of the next, so few are open at a time.
package final class ExternalSorter {
    /// Records added.
    package private(set) var count = 0

    private let scratch: any ScratchSpace
    private let memoryByteLimit: Int
    private var batch: RecordBatch
    /// The shortest runs first.
    private var tiers: [[any ScratchFile]] = []
    private var longestRecord = 0

    private static let maximumFanIn = 64

    /// - Parameters:
    ///   - scratch: Where batches go; nothing is made there while all records fit in memory.
    ///   - memoryByteLimit: At least 4 KiB. A quarter of it bounds the length of a record.
    package init(scratch: any ScratchSpace, memoryByteLimit: Int = 16 << 20) {
        precondition(memoryByteLimit >= 4096, "too little memory to sort anything")
        self.scratch = scratch
        self.memoryByteLimit = memoryByteLimit
        batch = RecordBatch(byteLimit: memoryByteLimit)
    }

    /// Adds a copy of `record`, which may be empty.
    ///
    /// - Throws: `SpillError.recordTooLong`, or what the scratch space throws.
    package func add(_ record: UnsafeRawBufferPointer) throws {
        guard record.count <= memoryByteLimit / 4 - 64 else {
            throw SpillError.recordTooLong(
                byteCount: record.count, limit: memoryByteLimit / 4 - 64)
        }
        if !batch.append(record) {
            try spill()
            let fits = batch.append(record)
            precondition(fits, "an empty batch takes any record of the allowed length")
        }
        count += 1
        longestRecord = max(longestRecord, record.count)
    }

    /// Calls `body` with each record in order; the bytes are valid during the call only.
    ///
    /// The sorter is empty afterwards, also when `body` throws.
    package func forEachSorted(_ body: (UnsafeRawBufferPointer) throws -> Void) throws {
        let records = try takeSorted()
        while let record = try records.next() { try body(record) }
    }

    /// All records as a sequence to pull from; the sorter is empty afterwards.
    package func takeSorted() throws -> SortedRecords {
        defer {
            batch = RecordBatch(byteLimit: memoryByteLimit)
            tiers = []
            count = 0
            longestRecord = 0
        }
        guard !tiers.isEmpty else {
            batch.sort()
            return SortedRecords(batch)
        }
        if batch.count > 0 { try spill() }
        batch.releaseMemory()
        var runs = Array(exchange(&tiers, with: []).joined())
        while runs.count > fanIn {
            let count = min(fanIn, runs.count - fanIn + 1)
            let merged = try merge(Array(runs.prefix(count)))
            runs = runs.dropFirst(count) + [merged]
        }
        return SortedRecords(try RecordMerge(runs, bufferByteCount: readerByteCount))
    }

    private var readerByteCount: Int {
        max(memoryByteLimit / ExternalSorter.maximumFanIn, longestRecord + 4)
    }

    private var fanIn: Int {
        max(2, min(ExternalSorter.maximumFanIn, memoryByteLimit / readerByteCount))
    }

    private func spill() throws {
        batch.sort()
        var writer = RecordWriter(try scratch.makeFile())
        for index in 0..<batch.count { try writer.append(batch.record(index)) }
        var run = try writer.finish()
        batch.removeAll()
        for tier in 0... {
            if tier == tiers.count { tiers.append([]) }
            tiers[tier].append(run)
            guard tiers[tier].count >= fanIn else { return }
            // The buffers of the merge take the batch's share of the memory.
            batch = RecordBatch(byteLimit: memoryByteLimit)
            run = try merge(Array(tiers[tier].prefix(fanIn)))
            tiers[tier].removeFirst(fanIn)
        }
    }

    private func merge(_ runs: [any ScratchFile]) throws -> any ScratchFile {
        var writer = RecordWriter(try scratch.makeFile())
        var merge = try RecordMerge(runs, bufferByteCount: readerByteCount)
        while let record = try merge.next() { try writer.append(record) }
        return try writer.finish()
    }
}

/// Records in order, one at a time.
package final class SortedRecords {
    private enum Source {
        case batch(RecordBatch, next: Int)
        case merge(RecordMerge)
    }

    private var source: Source

    init(_ batch: RecordBatch) { source = .batch(batch, next: 0) }

    init(_ merge: RecordMerge) { source = .merge(merge) }

    /// The next record, valid until the next call; `nil` behind the last.
    package func next() throws -> UnsafeRawBufferPointer? {
        switch source {
        case .batch(let batch, let index):
            guard index < batch.count else { return nil }
            source = .batch(batch, next: index + 1)
            return batch.record(index)
        case .merge(var merge):
            defer { source = .merge(merge) }
            return try merge.next()
        }
    }
}
