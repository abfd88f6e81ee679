import AsyncSupport
import DatasetEditing
import EditService
import NIOCore
import Synchronization

/// The parts that are in progress on this peer, and the batches that they form (RFC 0031).
///
/// Each multipart upload has at most one open batch. The request of its first part stores it.
package struct PartQueue {
    /// A part whose body is complete.
    package final class Part: Sendable {
        package enum Turn: Sendable { case lead, stored }

        package let byteCount: Int
        package let turn = OneShot<Turn, any Error>()
        let change: @Sendable (TreeEntry) throws -> PathChange
        private let content: Mutex<[ByteBuffer]>

        package init(
            _ content: [ByteBuffer], change: @escaping @Sendable (TreeEntry) throws -> PathChange
        ) {
            byteCount = content.reduce(0) { $0 + $1.readableBytes }
            self.content = Mutex(content)
            self.change = change
        }

        func takePiece() -> ByteBuffer? {
            content.withLock { $0.isEmpty ? nil : $0.removeFirst() }
        }
    }

    package enum Step {
        case store(Part)
        /// Resolved when a body that is arriving has ended.
        case wait(OneShot<Void, CancellationError>)
        case close
    }

    private struct Lane {
        /// Of the buffered parts.
        var destination: EditDestination
        /// Of all requests in progress, also those that stream. A number can occur twice.
        var numbers: [Int] = []
        var lastOverlap: ContinuousClock.Instant?
        var arrivingByteCount = 0
        var complete: [Part] = []
        var hasLeader = false
        var arrival: OneShot<Void, CancellationError>?
    }

    /// A client that has sent parts concurrently is expected to continue within this time.
    private static let overlapTime = Duration.seconds(2)

    /// By the name of the upload's draft.
    private var lanes: [String: Lane] = [:]
    private var freeByteCount: Int

    package init(memoryByteCount: Int) { freeByteCount = memoryByteCount }

    /// Registers a request until `end`.
    ///
    /// - Returns: Whether it got memory for its body, and must call `arrive`. Otherwise it streams
    ///   into a shard of its own, as does a part that has no others to wait for.
    package mutating func begin(
        _ number: Int, byteCount: Int, to destination: EditDestination, in draft: String,
        at now: ContinuousClock.Instant
    ) -> Bool {
        func overlaps(_ lane: Lane) -> Bool {
            !lane.numbers.isEmpty || lane.lastOverlap.map { now - $0 < Self.overlapTime } == true
        }
        lanes = lanes.filter { overlaps($0.value) }
        var lane = lanes[draft] ?? Lane(destination: destination)
        if lane.arrivingByteCount == 0, !lane.hasLeader { lane.destination = destination }
        let isBuffered =
            overlaps(lane) && lane.destination == destination && !lane.numbers.contains(number)
            && byteCount <= freeByteCount
        lane.numbers.append(number)
        if isBuffered {
            freeByteCount -= byteCount
            lane.arrivingByteCount += byteCount
        }
        lanes[draft] = lane
        return isBuffered
    }

    package mutating func end(_ number: Int, in draft: String, at now: ContinuousClock.Instant) {
        guard let numbers = lanes[draft]?.numbers, let index = numbers.firstIndex(of: number)
        else { return }
        if numbers.count > 1 { lanes[draft]?.lastOverlap = now }
        lanes[draft]?.numbers.remove(at: index)
    }

    /// Ends the arrival of a body. The part's turn comes at once if no batch is open.
    ///
    /// - Parameter part: `nil` if the body has failed.
    package mutating func arrive(_ part: Part?, byteCount: Int, in draft: String) {
        lanes[draft]?.arrivingByteCount -= byteCount
        if let part { lanes[draft]?.complete.append(part) } else { release(byteCount) }
        lanes[draft]?.arrival?.resolve(.success(()))
        if lanes[draft]?.hasLeader == false { close(draft) }
    }

    /// Frees the memory of a body.
    package mutating func release(_ byteCount: Int) { freeByteCount += byteCount }

    /// Of the parts that may still join the open batch.
    package func expectedByteCount(in draft: String) -> Int {
        lanes[draft].map { $0.complete.reduce($0.arrivingByteCount) { $0 + $1.byteCount } } ?? 0
    }

    /// What the open batch does next, if it has room for so many more bytes.
    package mutating func step(in draft: String, room: Int) -> Step {
        guard let lane = lanes[draft] else { return .close }
        if let next = lane.complete.first {
            guard next.byteCount <= room else { return .close }
            lanes[draft]?.complete.removeFirst()
            return .store(next)
        }
        guard lane.arrivingByteCount > 0 else { return .close }
        let arrival = OneShot<Void, CancellationError>()
        lanes[draft]?.arrival = arrival
        return .wait(arrival)
    }

    /// Closes the open batch. The oldest complete part leads the next one.
    package mutating func close(_ draft: String) {
        let next = lanes[draft]?.complete.first
        lanes[draft]?.hasLeader = next != nil
        guard let next else { return }
        lanes[draft]?.complete.removeFirst()
        next.turn.resolve(.success(.lead))
    }
}
