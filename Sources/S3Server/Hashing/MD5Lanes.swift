import AsyncSupport
import NIOCore
import PosixIO
import S3Protocol
import Synchronization

/// Computes the MD5 of concurrent bodies together, which costs about as much as one of them.
///
/// Each body collects its bytes in a ring. A task hashes only when its ring is full or its body has
/// ended, and then also hashes what the other rings have collected. No task waits for more input.
package final class MD5Lanes: Sendable {
    /// `@unchecked Sendable`: the mutex guards the variables. Only the task that has set `isTaken`
    /// uses `md5` and the backlog, and the owner uses the rest of the ring.
    package final class Body: @unchecked Sendable {
        package let md5 = MD5()
        fileprivate let ring: AlignedBuffer
        fileprivate var (writtenByteCount, hashedByteCount) = (0, 0)
        fileprivate var isTaken = false
        /// The owner, while it waits for another task's step.
        fileprivate var waiter: OneShot<Void, Never>?

        fileprivate init(ringByteCount: Int) { ring = .pooled(byteCount: ringByteCount) }

        fileprivate var backlog: Int { writtenByteCount - hashedByteCount }
        fileprivate var start: Int { hashedByteCount % ring.byteCount }
    }

    private enum Step {
        case none
        case wait(OneShot<Void, Never>)
        case hash([Body], byteCount: Int)
    }

    private let ringByteCount: Int
    /// The lock is never held while bytes are copied or hashed.
    private let bodies = Mutex<[Body]>([])

    package init(ringByteCount: Int = 2 << 20) { self.ringByteCount = ringByteCount }

    /// Provides a body to one task for the duration of `work`.
    package func withBody<Value>(_ work: (Body) async throws -> Value) async rethrows -> Value {
        let body = Body(ringByteCount: ringByteCount)
        bodies.withLock { $0.append(body) }
        defer { bodies.withLock { $0.removeAll { $0 === body } } }
        return try await work(body)
    }

    package func append(_ piece: ByteBuffer, to body: Body) async {
        if bodies.withLock({ $0.count == 1 && body.backlog == 0 }) {
            return piece.withUnsafeReadableBytes(body.md5.update)
        }
        var rest = piece
        while rest.readableBytes > 0 {
            let end = body.writtenByteCount % ringByteCount
            let count = min(rest.readableBytes, ringByteCount - end)
            await hash(body, leaving: ringByteCount - count)
            rest.withUnsafeReadableBytes {
                UnsafeMutableRawBufferPointer(start: body.ring.base + end, count: count)
                    .copyMemory(from: UnsafeRawBufferPointer(rebasing: $0[..<count]))
            }
            rest.moveReaderIndex(forwardBy: count)
            bodies.withLock { _ in body.writtenByteCount += count }
        }
    }

    /// Returns once `body.md5` includes all that was appended.
    package func finish(_ body: Body) async { await hash(body, leaving: 0) }

    private func hash(_ own: Body, leaving backlog: Int) async {
        while true {
            switch nextStep(for: own, leaving: backlog) {
            case .none: return
            case .wait(let release): await release.value()
            case .hash(let taken, let byteCount):
                MD5.update(
                    taken.map { ($0.md5, UnsafeRawPointer($0.ring.base + $0.start)) },
                    byteCount: byteCount)
                release(taken, after: byteCount)
            }
        }
    }

    private func nextStep(for own: Body, leaving backlog: Int) -> Step {
        bodies.withLock { bodies in
            if own.backlog <= backlog { return .none }
            if own.isTaken {
                let release = OneShot<Void, Never>()
                own.waiter = release
                return .wait(release)
            }
            let others = bodies.filter { $0 !== own && !$0.isTaken && $0.backlog > 0 }
            let taken = [own] + others.sorted { $0.backlog > $1.backlog }.prefix(MD5.laneCount - 1)
            // A short step soon releases the other bodies, and takes up those that were empty.
            var byteCount = ringByteCount / 4
            for body in taken {
                body.isTaken = true
                byteCount = min(byteCount, body.backlog, ringByteCount - body.start)
            }
            return .hash(taken, byteCount: byteCount)
        }
    }

    private func release(_ taken: [Body], after byteCount: Int) {
        let waiters = bodies.withLock { _ in
            for body in taken {
                body.hashedByteCount += byteCount
                body.isTaken = false
            }
            return taken.compactMap { $0.waiter.take() }
        }
        for waiter in waiters { waiter.resolve(.success(())) }
    }
}
