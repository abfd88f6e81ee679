import CSHA256

/// Decides which messages are hashed together, and when (RFC 0048). It has no clock or thread.
///
/// Messages wait until they fill the lanes, or until their request is due.
struct HashQueue {
    typealias Instant = ContinuousClock.Instant

    private struct Ticket {
        let isBulk: Bool
        /// Set while the messages of a bulk transfer have not arrived.
        var announcedAt: Instant?
        var hurriedAt: Instant?
    }

    /// For a request that no task is waiting for. An announcement expires after the same time.
    static let idleDelay = Duration.milliseconds(500)
    /// With SHA extensions, a few messages cost little more per byte than many. A longer wait would
    /// only hold back data, which a limited link must then carry after the request's last byte.
    static let shortIdleDelay = Duration.milliseconds(20)
    /// A blocked bulk transfer waits this long for each other one whose messages are on their way.
    static let delayPerAnnouncement = Duration.milliseconds(10)
    static let bulkDelayLimit = Duration.milliseconds(60)
    /// Enough work to justify waking a thread.
    private static let passByteCount = 2 << 20

    private let features: UInt32
    private let laneCount: Int
    private var ticketCount = 0
    private var tickets: [Int: Ticket] = [:]
    /// The incomplete requests, oldest first.
    private var requests: [HashRequest] = []
    private var waitingCount = 0

    init(features: UInt32) {
        self.features = features
        laneCount = ingestd_sha256_lanes_used(features, .max)
    }

    // MARK: Tickets

    mutating func open(isBulk: Bool, at now: Instant) -> Int {
        ticketCount += 1
        tickets[ticketCount] = Ticket(isBulk: isBulk, announcedAt: isBulk ? now : nil)
        return ticketCount
    }

    mutating func withdraw(_ ticket: Int) { tickets[ticket]?.announcedAt = nil }

    mutating func hurry(_ ticket: Int, at now: Instant) {
        if tickets[ticket]?.hurriedAt == nil { tickets[ticket]?.hurriedAt = now }
    }

    /// The ticket's requests become due, which frees the memory of an abandoned transfer.
    mutating func close(_ ticket: Int) { tickets[ticket] = nil }

    // MARK: Requests

    mutating func add(_ request: HashRequest) {
        withdraw(request.ticket)
        requests.append(request)
        waitingCount += request.waiting.count
    }

    /// When `takePass` will have work, unless the queue changes. `nil` if no message is waiting.
    func nextPassTime(at now: Instant) -> Instant? {
        waitingCount >= laneCount ? now : schedule(at: now).first?.deadline
    }

    mutating func takePass(at now: Instant) -> HashPass? {
        guard let time = nextPassTime(at: now), time <= now else { return nil }
        // Messages that cannot share a kernel are left to other threads.
        let width = ingestd_sha256_lanes_used(features, waitingCount)
        var pass = HashPass()
        defer { waitingCount -= pass.entries.count }
        for (request, _) in schedule(at: now) {
            while let job = request.waiting.popLast() {
                pass.append(job, of: request)
                let isLongEnough = pass.byteCount >= Self.passByteCount || width < laneCount
                if isLongEnough, pass.entries.count.isMultiple(of: width) { return pass }
            }
        }
        return pass
    }

    /// Requeues the incomplete jobs of a pass.
    ///
    /// - Returns: The requests that are complete now.
    mutating func finish(_ pass: HashPass) -> [HashRequest] {
        for (request, job) in pass.entries.reversed() {
            if job.pointee.is_complete {
                request.incompleteCount -= 1
            } else {
                request.waiting.append(job)
                waitingCount += 1
            }
        }
        defer { requests.removeAll { $0.incompleteCount == 0 } }
        return requests.filter { $0.incompleteCount == 0 }
    }

    /// The requests with waiting messages, by their deadlines.
    private func schedule(at now: Instant) -> [(request: HashRequest, deadline: Instant)] {
        guard waitingCount > 0 else { return [] }
        let expiry = now - Self.idleDelay
        let announcedCount = tickets.values.count { $0.announcedAt ?? expiry > expiry }
        let bulkDelay = min(Self.delayPerAnnouncement * announcedCount, Self.bulkDelayLimit)
        return requests.filter { !$0.waiting.isEmpty }
            .map { (request: $0, deadline: deadline(of: $0, bulkDelay: bulkDelay)) }
            .sorted { $0.deadline < $1.deadline }
    }

    private func deadline(of request: HashRequest, bulkDelay: Duration) -> Instant {
        guard let ticket = tickets[request.ticket] else { return request.arrival }
        let hasExtensions = features & INGESTD_SHA256_SHA_NI != 0
        let latest = request.arrival + (hasExtensions ? Self.shortIdleDelay : Self.idleDelay)
        guard let hurriedAt = ticket.hurriedAt else { return latest }
        guard ticket.isBulk else { return request.arrival }
        return min(latest, max(hurriedAt, request.arrival) + bulkDelay)
    }
}
