import Foundation
import Multiformats
import PeerRuntime
import Pinset
import ShardStorage
import Synchronization

/// Verifies the data directory and all disks in parallel, each with its own `DiskScrubber`.
package final class Scrubber: BackgroundWorker, ScrubProgressSource {
    /// Verifies the data directory.
    let own: DiskScrubber
    private let storage: LocalStorage
    private let bytesPerSecond: Int?
    private let period: Duration
    /// Disks come and go while requests read.
    private let disks = Mutex<[PeerID: DiskScrubber]>([:])

    /// - Parameters:
    ///   - environment: That of the data directory.
    ///   - bytesPerSecond: For each disk, at least 1; `nil` to verify only suspect files.
    ///   - period: Time from the beginning of one round to that of the next.
    package init(_ environment: TransferEnvironment, bytesPerSecond: Int?, period: Duration) throws
    {
        precondition(bytesPerSecond ?? 1 >= 1, "without a budget nothing is read")
        storage = environment.storage
        self.bytesPerSecond = bytesPerSecond
        self.period = period
        own = try DiskScrubber(
            environment, dataDirectory: storage, bytesPerSecond: bytesPerSecond, period: period)
    }

    /// The file that records a round's position. Without it, a round begins at startup.
    package static func noteFile(in dataDirectory: String, disk: PeerID? = nil) -> String {
        dataDirectory + (disk.map { "/scrub-\($0).json" } ?? "/scrub.json")
    }

    package var monitor: WorkerMonitor { own.monitor }

    /// The current or last rounds of the data directory and the online disks, as one.
    package var state: ScrubRound {
        disks.withLock { Array($0.values) }.reduce(into: own.state) { $0.add($1.state) }
    }

    package var progress: [String: ScrubProgress] {
        let all = disks.withLock { $0 }.merging([own.peer: own]) { first, _ in first }
        let now = Date()
        return Dictionary(
            uniqueKeysWithValues: all.map {
                ($0.description, $1.state.progress(at: now, period: period))
            })
    }

    /// Begins a round on each disk that has no requested round in progress.
    ///
    /// - Returns: `false` if rounds are disabled.
    package func begin() -> Bool {
        guard bytesPerSecond != nil else { return false }
        for scrubber in [own] + disks.withLock({ Array($0.values) }) { scrubber.begin() }
        return true
    }

    package func run() async throws { try await own.run() }

    /// Includes a disk in `state` and `begin` while `body` runs its scrubber.
    func withScrubber(
        for disk: TransferEnvironment, _ body: (DiskScrubber) async throws -> Void
    ) async throws {
        let scrubber = try await storage.workers.run { [storage, bytesPerSecond, period] in
            try DiskScrubber(
                disk, dataDirectory: storage, bytesPerSecond: bytesPerSecond, period: period)
        }
        disks.withLock { $0[disk.id] = scrubber }
        defer { disks.withLock { $0[disk.id] = nil } }
        try await body(scrubber)
    }
}

/// How far one reading of all copies is.
package struct ScrubRound: Codable, Equatable, Sendable {
    package var beganAt: Date?
    package var endedAt: Date?
    /// The start of the last earlier round that has ended.
    var previousStart: Date?
    /// The shard that was read last; they come in the order of their CIDs.
    package var last: String?
    package var byteCount = 0
    package var wholeCount = 0
    package var damagedCount = 0

    /// Or none has begun.
    var isOver: Bool { beganAt == nil || endedAt != nil }

    /// Every file that is older has been read since then.
    var verifiedSince: Date? { endedAt == nil ? previousStart : beganAt }

    /// The round that follows or replaces this one.
    func successor(at start: Date) -> ScrubRound {
        ScrubRound(beganAt: start, previousStart: verifiedSince)
    }

    /// - Parameter period: A round may take that long, and the next one starts that much later.
    func progress(at now: Date, period: Duration) -> ScrubProgress {
        let limit = 2 * TimeInterval(period.components.seconds) + 86_400
        return ScrubProgress(
            verifiedSinceMilliseconds: verifiedSince.map {
                UInt64(max(0, $0.timeIntervalSince1970) * 1000)
            },
            isOverdue: (verifiedSince ?? beganAt).map { now.timeIntervalSince($0) > limit } ?? false
        )
    }

    /// The sum is over when both rounds are.
    mutating func add(_ other: ScrubRound) {
        let ends = [endedAt, other.endedAt].compactMap(\.self)
        endedAt = isOver && other.isOver ? ends.max() : nil
        beganAt = [beganAt, other.beganAt].compactMap(\.self).min()
        byteCount += other.byteCount
        wholeCount += other.wholeCount
        damagedCount += other.damagedCount
    }
}
