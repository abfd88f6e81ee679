import FileImport
import Importer

/// The body of an upload of what can be read only once. It remembers what the service may lack, so that
/// a failure of the network or of the service loses nothing. It also splits any source into
/// requests of limited size without reading the source again for each one.
///
/// `@unchecked Sendable`: the transport asks for one piece at a time, and the command looks at the
/// result, or begins anew, only when the transport leaves it alone.
final class StreamBody: SourceBody, @unchecked Sendable {
    /// The most bytes that are remembered, but for a piece: so much is sent in one request.
    static let byteLimit: UInt64 = 64 << 20

    private let body: any SourceBody
    /// What follows `start`, in the order it was read.
    private var pieces: [TransferBuffer] = []
    private var start: UInt64 = 0
    private var end: UInt64 = 0
    /// Pieces that the request at hand has got.
    private var sentCount = 0
    /// Bytes that the current request may still take.
    private var allowance = Int.max
    private var isStarted = false
    private var isComplete = false

    /// - Parameter offset: The bytes that an earlier process has uploaded.
    init(_ body: any SourceBody, from offset: UInt64 = 0) {
        self.body = body
        (start, end) = (offset, offset)
    }

    /// For a stream, known once the end has been read.
    var byteCount: UInt64? { isComplete ? end : body.byteCount }

    /// Limits the request that follows `begin(at:)`.
    ///
    /// - Returns: The request's exact length.
    func limitRequest(to limit: UInt64) async throws -> UInt64 {
        if byteCount == nil { try await readAhead(start + limit) }
        let length = min(limit, (byteCount ?? end) - start)
        allowance = Int(length)
        return length
    }

    /// Reads so much before it is asked for, or everything.
    func readAhead(_ byteCount: UInt64) async throws {
        while !isComplete, end < byteCount { try await readPiece() }
    }

    /// On return there is something to send, or the end is known: nobody waits for a slow stream with a
    /// request open.
    func begin(at offset: UInt64) async throws {
        if body.byteCount != nil, !isStarted || offset < start || offset > end {
            try await body.begin(at: offset)
            (pieces, start, end, isStarted, isComplete) = ([], offset, offset, true, false)
        }
        guard offset >= start, offset <= end else {
            throw ClientError.notUnderstood(
                address: "the service",
                what: "upload offset \(offset) is outside the buffered range \(start) to \(end)")
        }
        while let first = pieces.first, start < offset {
            let count = min(UInt64(first.byteCount), offset - start)
            pieces[0].dropFirst(Int(count))
            start += count
            if pieces[0].byteCount == 0 { pieces.removeFirst() }
        }
        (sentCount, allowance) = (0, .max)
        if pieces.isEmpty, !isComplete { try await readPiece() }
    }

    func next() async throws -> TransferBuffer? {
        guard allowance > 0 else { return nil }
        if sentCount == pieces.count {
            guard !isComplete, end - start < Self.byteLimit else { return nil }
            try await readPiece()
            if isComplete { return nil }
        }
        var whole = pieces[sentCount]
        let piece = whole.removeFirst(atMost: allowance)
        sentCount += 1
        allowance -= piece.byteCount
        return piece
    }

    private func readPiece() async throws {
        if !isStarted {
            isStarted = true
            try await body.begin(at: start)
        }
        guard let piece = try await body.next() else {
            isComplete = true
            return
        }
        // An empty last piece would cause a request that makes no progress.
        guard piece.byteCount > 0 else { return try await readPiece() }
        end += UInt64(piece.byteCount)
        pieces.append(piece)
    }

    func finish() async throws -> ImportedEntry { try await body.finish() }

    func abandon() async { await body.abandon() }

    var omissions: [WalkOmissions] { body.omissions }
}
