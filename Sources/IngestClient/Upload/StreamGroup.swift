import FileImport
import IngestAPI
import Synchronization

/// Cuts the leaves of one upload into units, and gives each to a stream that is free (RFC 0043).
///
/// One task uses it, and ends with `finish` or `stop`. Memory: one unit for each stream, and the
/// one that is being filled.
final class StreamGroup: LeafStreams {
    /// A stream's report on its unit.
    private enum Event: Sendable {
        case sent(UploadStream)
        /// The service is busy, so the stream takes no more units.
        case retired(StreamUnit)
        case failed(any Error)
    }

    /// The number of streams that have not retired, shared with their tasks.
    private final class ActiveCount: Sendable {
        let value = Mutex(0)

        /// The last stream waits for the service instead.
        func retireOne() -> Bool {
            value.withLock { count in
                defer { count = max(1, count - 1) }
                return count > 1
            }
        }
    }

    private let context: UploadContext
    private let parameters: AddParameters
    private let openLeader: () async throws -> String
    /// Clients begin at different addresses, so that their first streams do not meet on one peer.
    private let firstAddress: Int
    private let expectedByteCount: Int?
    private var limit = 0
    private var unitByteCount: Int
    private var streams: [UploadStream] = []
    private var idle: [UploadStream] = []
    /// Unstructured, because they outlive the calls of `send`. `finish` and `stop` await them.
    private var tasks: [ObjectIdentifier: Task<Void, Never>] = [:]
    private var busyCount = 0
    private let activeCount = ActiveCount()
    private let reports: AsyncStream<Event>.Continuation
    private var events: AsyncStream<Event>.Iterator
    private var filling = StreamUnit()
    private var waiting: [StreamUnit] = []

    /// The upload that the streams have joined; `nil` until they are opened.
    private(set) var leader: String?
    /// The leaves that are stored once `finish` has returned.
    let stored: BaseBlocks
    private(set) var sentByteCount: UInt64 = 0

    /// - Parameters:
    ///   - parameters: Those of a CAR without a base.
    ///   - stored: The blocks that earlier attempts have stored.
    ///   - expectedByteCount: The size of the leaves, if it is known.
    init(
        _ context: UploadContext, _ parameters: AddParameters, stored: BaseBlocks,
        expectedByteCount: Int?,
        openLeader: @escaping () async throws -> String
    ) {
        self.context = context
        self.parameters = parameters
        self.stored = stored
        self.openLeader = openLeader
        self.expectedByteCount = expectedByteCount
        unitByteCount = StreamUnit.fullByteCount
        firstAddress = Int.random(in: 0..<context.client.addressCount)
        let (stream, continuation) = AsyncStream.makeStream(of: Event.self)
        reports = continuation
        events = stream.makeAsyncIterator()
    }

    var streamCount: Int { streams.count }
    var worthwhileByteCount: Int { context.streamedByteCount }

    func open() async throws -> Bool {
        if leader != nil { return true }
        guard let count = try await context.streamsPerUpload() else { return false }
        limit = count
        if let total = expectedByteCount {
            // With an equal number of units each, all streams finish together.
            limit = max(1, min(count, total / unitByteCount))
            let roundCount = (total - 1) / (limit * unitByteCount) + 1
            unitByteCount = total / (limit * roundCount)
        }
        leader = try await openLeader()
        return true
    }

    func send(_ leaf: PlannedBlock, meter: ProgressMeter?) async throws {
        try stored.insert(leaf.cid)
        sentByteCount += UInt64(leaf.section.byteCount)
        filling.append(leaf, meter: meter)
        guard filling.byteCount >= unitByteCount else { return }
        waiting.append(exchange(&filling, with: StreamUnit()))
        try await dispatch()
    }

    func finish() async throws {
        if filling.byteCount > 0 { waiting.append(exchange(&filling, with: StreamUnit())) }
        // The short last unit is not worth a shard of its own.
        limit = max(1, streams.count)
        try await dispatch()
        while busyCount > 0 {
            try await awaitEvent()
            try await dispatch()
        }
        try await withThrowingDiscardingTaskGroup { group in
            for stream in streams { group.addTask { try await stream.seal() } }
        }
    }

    /// Cuts the requests in progress. The service keeps what has arrived.
    func stop() async {
        for task in tasks.values { task.cancel() }
        for task in tasks.values { await task.value }
    }

    /// Returns once every waiting unit has a stream.
    private func dispatch() async throws {
        while !waiting.isEmpty {
            if streams.count < limit {
                let client = context.client.preferringAddress(firstAddress + streams.count)
                let stream = UploadStream(context, client: client)
                streams.append(stream)
                activeCount.value.withLock { $0 += 1 }
                start(stream)
            } else if !idle.isEmpty {
                start(idle.removeFirst())
            } else {
                try await awaitEvent()
            }
        }
    }

    private func start(_ stream: UploadStream) {
        guard let leader else { preconditionFailure("the group is not open") }
        let unit = waiting.removeFirst()
        busyCount += 1
        tasks[ObjectIdentifier(stream)] = Task { [parameters, activeCount, reports] in
            do {
                let isSent = try await stream.send(
                    unit, joining: leader, parameters, mayRetire: activeCount.retireOne)
                reports.yield(isSent ? .sent(stream) : .retired(unit))
            } catch {
                reports.yield(.failed(error))
            }
        }
    }

    private func awaitEvent() async throws {
        guard let event = await events.next() else { throw CancellationError() }
        busyCount -= 1
        switch event {
        case .sent(let stream): idle.append(stream)
        case .retired(let unit):
            waiting.append(unit)
            limit = streams.count
        case .failed(let error): throw error
        }
    }
}
