import IngestAPI
import Multiformats

/// One resumable upload of a group: a CAR of leaves without a root.
///
/// `@unchecked Sendable`: one task at a time uses it.
final class UploadStream: @unchecked Sendable {
    private let context: UploadContext
    private let client: ServiceClient
    /// `nil` until the first unit opens it.
    private(set) var id: String?
    /// `nil` after a failure, until the service has reported it.
    private var offset: UInt64?
    private var retries: Retries
    private var wait: CoordinatorWait
    private let key = "\(UInt64.random(in: 0...UInt64.max))-\(UInt64.random(in: 0...UInt64.max))"

    /// - Parameter id: A stream that an earlier attempt has opened. It can only be sealed.
    init(_ context: UploadContext, client: ServiceClient, resuming id: String? = nil) {
        self.context = context
        self.client = client
        self.id = id
        offset = id == nil ? 0 : nil
        retries = context.retries
        wait = CoordinatorWait(patience: retries.patience, canContinue: true)
    }

    /// Returns once the service has acknowledged the unit.
    ///
    /// - Parameter mayRetire: Asked if the service is too busy to take the unit.
    /// - Returns: `false` if another stream has to send the unit instead.
    /// - Throws: `UploadStranded` if the stream has lost its coordinator.
    func send(
        _ unit: StreamUnit, _ progress: UnitProgress, joining leader: String,
        _ parameters: AddParameters, mayRetire: () -> Bool
    ) async throws -> Bool {
        guard let start = offset else {
            preconditionFailure("a failed stream gets no further unit")
        }
        let pieces = (start == 0 ? [Self.header] : []) + unit.pieces
        let end = start + UInt64(pieces.reduce(0) { $0 + $1.byteCount })
        var acknowledged = start
        while acknowledged < end {
            do {
                let id = try await open(joining: leader, parameters)
                if offset == nil {
                    offset = try await locate(id, within: start...end)
                } else {
                    let range = Int(acknowledged - start)..<Int(end - start)
                    try await append(pieces, in: range, to: id, at: acknowledged, progress)
                }
                if let offset, offset > acknowledged { retries.noteProgress() }
                acknowledged = offset ?? acknowledged
            } catch let error as ClientError {
                if error.errorCode == .tooManyUploads, offset == start, mayRetire() { return false }
                if id != nil { offset = nil }
                try await retries.wait(after: error)
            }
        }
        progress.noteAcknowledged()
        return true
    }

    /// Ends the stream with the blocks that it has acknowledged.
    func seal() async throws {
        guard let id else { return }
        while true {
            do {
                var known = offset.take()
                if known == nil { known = try await locate(id, within: 0...UInt64.max) }
                return try await client.sealStream(id, at: known ?? 0)
            } catch let error as ClientError {
                try await retries.wait(after: error)
            }
        }
    }

    private static var header: TransferBuffer {
        let placeholder = CID.identity(codec: .raw, data: .init(start: nil, count: 0))
        var buffer = TransferBuffer(capacity: 0)
        buffer.append(CARHeader(roots: [placeholder]).encoded)
        return buffer
    }

    private func open(joining leader: String, _ parameters: AddParameters) async throws -> String {
        if let id { return id }
        let opened = try await client.openUpload(
            parameters, .car, contentType: nil, byteCount: nil, lease: nil, key: key,
            continuing: nil, joining: leader)
        id = opened
        retries.noteProgress()
        return opened
    }

    private func locate(_ id: String, within expected: ClosedRange<UInt64>) async throws -> UInt64 {
        switch try await client.position(of: id) {
        case .open(let offset) where expected.contains(offset): return offset
        case .stranded(let status): throw try wait.check(status)
        case .open, .complete:
            throw ClientError.notUnderstood(
                address: client.address, what: "stream \(id) is not at an offset that was sent")
        }
    }

    /// Sends as much of the range as a proxy allows in one request.
    private func append(
        _ pieces: [TransferBuffer], in range: Range<Int>, to id: String, at start: UInt64,
        _ progress: UnitProgress
    ) async throws {
        let limit = context.sizeLimit.byteCount
        let part = range.prefix(limit.map { Int($0) } ?? range.count)
        let body = Throttle.body(UnitBody(pieces, in: part, progress: progress), context.pace)
        do {
            try await client.append(to: id, at: start, byteCount: UInt64(part.count), body: body)
        } catch ClientError.bodyTooLarge where context.sizeLimit.lower(below: UInt64(part.count)) {
            offset = nil
            return
        }
        offset = start + UInt64(part.count)
        if let limit { context.sizeLimit.reportAccepted(limit) }
    }
}
