import CoreMetrics
import Multiformats
import NIOCore
import S3Protocol
import Synchronization

/// Reads one version of an object, or a range of it, and resumes after a cut connection.
struct ObjectDownload {
    private let object: SourceObject
    private let source: any SourceReader
    private let meter: TransferMeter
    private let retries: SourceRetries
    private let end: Int?
    private var position: Int
    /// Its `offset` is that of its next piece.
    private var body: OpenedObject?
    private var hash: Digest?
    private(set) var head: OpenedObject

    /// - Parameter range: Of the listed version. `nil` reads all of whatever version is current.
    init(
        _ object: SourceObject, range: Range<Int>?, from source: any SourceReader,
        retries: SourceRetries, meter: TransferMeter
    ) async throws {
        head = try await retries.run {
            try await source.open(
                object, range: range, version: range == nil ? nil : object.version)
        }
        (self.object, self.source, self.retries, self.meter) = (object, source, retries, meter)
        (position, body) = (range?.lowerBound ?? 0, head)
        // The listed length is only a minimum, because some servers answer HEAD with a wrong one.
        end = range?.upperBound ?? head.byteCount
        if head.byteCount == nil, head.version != nil, head.version == object.version {
            head.byteCount = object.byteCount
        }
        head.next = { nil }
        if range == nil, object.sha256 != nil { hash = Digest(.sha256) }
        guard range == nil || isListedVersion else { throw SourceFault.changed }
    }

    var isListedVersion: Bool {
        head.version == object.version && (object.byteCount ?? head.byteCount) == head.byteCount
    }

    /// - Returns: `nil` once all bytes have been returned and checked.
    mutating func next() async throws -> ByteBuffer? {
        var retries = retries
        while true {
            do {
                guard let piece = try await nextPiece() else { break }
                piece.withUnsafeReadableBytes { hash?.update($0) }
                return piece
            } catch let fault as SourceFault where fault.isOutage {
                body = nil
                try await retries.wait(after: fault)
                // Without a version, nothing shows that the rest belongs to the same content.
                guard position == 0 || head.version != nil else {
                    throw SourceFault(.changed, fault.description)
                }
            }
        }
        if let digest = hash.take().map({ Hexadecimal.text($0.finish()) }),
            digest != object.sha256
        {
            throw SourceFault(.permanent, "its SHA-256 is \(digest), not the one in the list")
        }
        return nil
    }

    private mutating func nextPiece() async throws -> ByteBuffer? {
        while position != end {
            var current = if let body { body } else { try await reopen() }
            guard current.offset <= position else {
                throw SourceFault(.permanent, "the server sent another range than was requested")
            }
            guard var piece = try await current.next() else {
                if end == nil, current.offset == position, position >= head.byteCount ?? 0 {
                    return nil
                }
                throw SourceFault(.temporary, "the response ended early")
            }
            try await meter.spend(piece.readableBytes)
            let skipped = min(position - current.offset, piece.readableBytes)
            current.offset += piece.readableBytes
            body = current
            piece.moveReaderIndex(forwardBy: skipped)
            let count = min(piece.readableBytes, (end ?? .max) - position)
            position += count
            if count > 0 { return piece.readSlice(length: count) }
        }
        // A connection is reused only if its response has been read to the end, and the object is
        // complete whatever that read reports.
        _ = try? await body.take()?.next()
        return nil
    }

    private func reopen() async throws -> OpenedObject {
        let isWhole = position == 0 && (end == nil || end == head.byteCount)
        let opened = try await source.open(
            object, range: isWhole ? nil : position..<(end ?? .max), version: head.version)
        guard opened.version == head.version,
            opened.byteCount == nil || head.byteCount == nil || opened.byteCount == head.byteCount
        else { throw SourceFault.changed }
        return opened
    }
}

/// Counts what one task receives, and limits its rate.
final class TransferMeter: Sendable {
    private struct State {
        var bytesPerSecond: Double?
        /// When all bytes so far fit the rate.
        var settledAt = ContinuousClock.now
        var objectCount = 0
        var byteCount = 0
    }

    /// A lock, because a task has concurrent requests.
    private let state = Mutex(State())
    private let objects = CoreMetrics.Counter(label: "ingestd_import_objects_total")
    private let bytes = CoreMetrics.Counter(label: "ingestd_import_bytes_total")

    var objectCount: Int { state.withLock { $0.objectCount } }
    var byteCount: Int { state.withLock { $0.byteCount } }

    func limit(bytesPerSecond: Double?) { state.withLock { $0.bytesPerSecond = bytesPerSecond } }

    func countObject() {
        state.withLock { $0.objectCount += 1 }
        objects.increment()
    }

    func spend(_ byteCount: Int) async throws {
        bytes.increment(by: byteCount)
        let deadline = state.withLock { state in
            state.byteCount += byteCount
            return state.bytesPerSecond.map {
                // The allowance makes up for sleeps that end late.
                let start = max(state.settledAt, .now - .milliseconds(50))
                state.settledAt = start + .seconds(Double(byteCount) / $0)
                return state.settledAt
            }
        }
        if let deadline { try await Task.sleep(until: deadline, clock: .continuous) }
    }
}
