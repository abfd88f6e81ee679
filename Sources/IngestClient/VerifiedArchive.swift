import FileImport
import Multiformats
import PosixIO

/// The blocks of a CAR in the order they arrive, each verified against its CID. Workers verify
/// while more blocks arrive.
package struct VerifiedArchive {
    /// Bytes that have arrived and not been taken.
    private static let windowByteCount = 8 << 20
    private static let batchByteCount = 256 << 10

    private struct Batch {
        let sections: [CARReader.Section]
        let byteCount: Int
        let verification: Completion<Void>
    }

    private var stream: ContentStream
    private let workers: WorkerPool
    private let meter: ProgressMeter
    private var reader = CARReader()
    private var collected: [CARReader.Section] = []
    private var collectedByteCount = 0
    private var underWay: [Batch] = []
    private var waitingByteCount = 0
    private var isEnded = false
    private var ready: ArraySlice<CARReader.Section> = []

    package init(_ stream: ContentStream, workers: WorkerPool, meter: ProgressMeter) {
        self.stream = stream
        self.workers = workers
        self.meter = meter
    }

    /// The next block; `nil` when the archive is complete and all blocks were taken.
    ///
    /// - Throws: `VerificationError.wrongBytes`, or what is wrong with the archive or connection.
    package mutating func next() async throws -> CARReader.Section? {
        while ready.isEmpty {
            try await receive()
            guard !underWay.isEmpty else { return nil }
            let batch = underWay.removeFirst()
            try await batch.verification.value()
            waitingByteCount -= batch.byteCount
            ready = batch.sections[...]
        }
        return ready.removeFirst()
    }

    private mutating func receive() async throws {
        while !isEnded, waitingByteCount < Self.windowByteCount {
            try Task.checkCancellation()
            guard let piece = try await stream.next() else {
                isEnded = true
                try reader.finish()
                return submit()
            }
            meter.add(piece.byteCount)
            let events = try piece.withBytes { try reader.feed($0) }
            for case .section(let section) in events {
                collected.append(section)
                collectedByteCount += section.block.count + section.cid.byteCount
            }
            if collected.count >= 2, collectedByteCount >= Self.batchByteCount { submit() }
        }
    }

    private mutating func submit() {
        let (sections, byteCount) = (collected, collectedByteCount)
        (collected, collectedByteCount) = ([], 0)
        waitingByteCount += byteCount
        underWay.append(
            Batch(
                sections: sections, byteCount: byteCount,
                verification: workers.start { try Self.verify(sections) }))
    }

    /// Hashes SHA-256 blocks in pairs, which is faster than one after the other.
    private static func verify(_ sections: [CARReader.Section]) throws {
        let verifier = BlockVerifier()
        var unpaired: CARReader.Section?
        for section in sections {
            if section.cid.hashFunction != .sha2_256 || section.cid.digestByteCount != 32 {
                try verify(section, with: verifier)
            } else if let first = unpaired.take() {
                try verifyPair(first, section)
            } else {
                unpaired = section
            }
        }
        if let unpaired { try verify(unpaired, with: verifier) }
    }

    private static func verify(_ section: CARReader.Section, with verifier: BlockVerifier) throws {
        let isIntact = try section.block.withUnsafeBytes { try verifier.verify(section.cid, $0) }
        guard isIntact else { throw VerificationError.wrongBytes(section.cid) }
    }

    private static func verifyPair(_ first: CARReader.Section, _ second: CARReader.Section) throws {
        let digests = first.block.withUnsafeBytes { one in
            second.block.withUnsafeBytes { BatchSHA256.digests(of: [one, $0]) }
        }
        for (cid, digest) in zip([first.cid, second.cid], digests) {
            guard cid.withDigest({ $0.elementsEqual(digest) }) else {
                throw VerificationError.wrongBytes(cid)
            }
        }
    }
}
