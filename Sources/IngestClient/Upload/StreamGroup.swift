import FileImport
import IngestAPI
import Synchronization

/// Cuts the leaves of one upload into units, and gives each to an idle stream (RFC 0043).
///
/// One task uses it, and ends with `finish` or `stop`. Memory: one unit for each stream, and the
/// one that is being filled.
final class StreamGroup: LeafStreams {
    /// A stream's report on its unit.
    private enum Event: Sendable {
        case sent(UploadStream, byteCount: Int)
        /// The service is busy, so the stream takes no more units.
        case retired(StreamUnit)
        case failed(any Error)
        /// Not from a stream: the first units are due to be checked.
        case tick
    }

    /// Shared with the tasks of the streams.
    private final class Counts: Sendable {
        /// The streams that have not retired.
        let active = Mutex(0)
        /// The streams' events that the group has yet to take.
        let reports = Atomic(0)

        /// The last stream waits for the service instead.
        func retireOne() -> Bool {
            active.withLock { count in
                defer { count = max(1, count - 1) }
                return count > 1
            }
        }
    }

    private static let checkInterval = Duration.milliseconds(10)

    private let context: UploadContext
    private let parameters: AddParameters
    private let openLeader: () async throws -> String
    /// Clients begin at different addresses, so that their first streams do not meet on one peer.
    private let firstAddress: Int
    private let expectedByteCount: Int?
    private let isReadOnce: Bool
    private var demand = StreamDemand(limit: 0)
    private var acknowledgedByteCount = 0
    /// The units that started before the first acknowledgement.
    private var firstUnits: [UnitProgress] = []
    private var unitByteCount: Int
    private var streams: [UploadStream] = []
    private var idle: [UploadStream] = []
    /// Unstructured, because they outlive the calls of `send`. `finish` and `stop` await them.
    private var tasks: [ObjectIdentifier: Task<Void, Never>] = [:]
    private let inFlight = UnitsInFlight()
    /// Runs `inFlight` from `open` until the group is released.
    private var sampler: Task<Void, any Error>?
    private var busyCount = 0
    private let counts = Counts()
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
    ///   - isReadOnce: The leaves of a lost stream could not be sent again, so all streams use one
    ///     server, and wait for it.
    init(
        _ context: UploadContext, _ parameters: AddParameters, stored: BaseBlocks,
        expectedByteCount: Int?, isReadOnce: Bool,
        openLeader: @escaping () async throws -> String
    ) {
        self.context = context
        self.parameters = parameters
        self.stored = stored
        self.openLeader = openLeader
        self.expectedByteCount = expectedByteCount
        self.isReadOnce = isReadOnce
        unitByteCount = StreamUnit.fullByteCount
        firstAddress = Int.random(in: 0..<context.client.addressCount)
        let (stream, continuation) = AsyncStream.makeStream(of: Event.self)
        reports = continuation
        events = stream.makeAsyncIterator()
    }

    deinit { sampler?.cancel() }

    var streamCount: Int { streams.count }
    var worthwhileByteCount: Int { context.streamThreshold }

    func open() async throws {
        guard leader == nil else { return }
        let addressCount = isReadOnce ? 1 : context.client.addressCount
        var limit = try await context.streamsPerUpload(addressCount: addressCount)
        if let total = expectedByteCount {
            // With an equal number of units each, all streams finish together.
            limit = max(1, min(limit, total / unitByteCount))
            let roundCount = (total - 1) / (limit * unitByteCount) + 1
            unitByteCount = total / (limit * roundCount)
        }
        demand = StreamDemand(
            limit: limit, addressCount: addressCount, rateLimit: context.pace?.bytesPerSecond,
            byteCount: expectedByteCount)
        leader = try await openLeader()
        sampler = inFlight.startSampling(context.client)
    }

    func send(_ leaf: PlannedBlock, meter: ProgressMeter?) async throws {
        try stored.insert(leaf.cid)
        sentByteCount += UInt64(leaf.sectionByteCount)
        filling.append(leaf, meter: meter)
        guard
            filling.byteCount >= min(unitByteCount, StreamUnit.byteCount(among: demand.streamCount))
        else { return }
        waiting.append(exchange(&filling, with: StreamUnit()))
        try await dispatch()
    }

    func finish() async throws {
        if filling.byteCount > 0 { waiting.append(exchange(&filling, with: StreamUnit())) }
        // The short last unit is not worth a shard of its own.
        demand.freeze(at: max(1, streams.count))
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
            if !idle.isEmpty {
                start(idle.removeFirst())
            } else if counts.reports.load(ordering: .relaxed) > 0 {
                try await awaitEvent()
            } else if streams.count < demand.streamCount {
                let stream = makeStream()
                streams.append(stream)
                counts.active.withLock { $0 += 1 }
                start(stream)
            } else if demand.mayGrow, acknowledgedByteCount == 0 {
                try await watchFirstUnits()
            } else {
                try await awaitEvent()
            }
        }
    }

    private func makeStream() -> UploadStream {
        guard let leader else { preconditionFailure("the group is not open") }
        let client =
            isReadOnce
            ? context.client : context.client.preferringAddress(firstAddress + streams.count)
        return UploadStream(
            context, client: client, joining: leader, parameters, canContinue: !isReadOnce)
    }

    private func watchFirstUnits() async throws {
        let timer = Task { [reports, interval = Self.checkInterval] in
            try await Task.sleep(for: interval)
            reports.yield(.tick)
        }
        defer { timer.cancel() }
        try await awaitEvent()
        guard acknowledgedByteCount == 0, firstUnits.contains(where: { $0.takenByteCount > 0 })
        else {
            return
        }
        let backlogByteCount = await context.client.backlogByteCount
        let isLinkFull = await context.client.fillsShortLink
        demand.noteFirstWait(backlogByteCount: backlogByteCount, isLinkFull: isLinkFull, at: .now)
    }

    private func start(_ stream: UploadStream) {
        let unit = waiting.removeFirst()
        let progress = unit.makeProgress()
        if acknowledgedByteCount == 0 { firstUnits.append(progress) }
        busyCount += 1
        tasks[ObjectIdentifier(stream)] = Task { [counts, reports, inFlight] in
            inFlight.add(progress)
            defer { inFlight.remove(progress) }
            let event: Event
            do {
                let isSent = try await stream.send(unit, progress, mayRetire: counts.retireOne)
                event = isSent ? .sent(stream, byteCount: unit.byteCount) : .retired(unit)
            } catch {
                event = .failed(error)
            }
            counts.reports.add(1, ordering: .relaxed)
            reports.yield(event)
        }
    }

    private func awaitEvent() async throws {
        guard let event = await events.next() else { throw CancellationError() }
        if case .tick = event { return }
        counts.reports.subtract(1, ordering: .relaxed)
        busyCount -= 1
        switch event {
        case .tick: break
        case .sent(let stream, let byteCount):
            idle.append(stream)
            acknowledgedByteCount += byteCount
            demand.noteAcknowledgement(totalByteCount: acknowledgedByteCount, at: .now)
        case .retired(let unit):
            waiting.append(unit)
            demand.freeze(at: streams.count)
        case .failed(let error): throw error
        }
    }
}
