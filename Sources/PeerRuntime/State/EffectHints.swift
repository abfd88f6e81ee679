import Pinset
import Synchronization

/// What may have changed since the last look: a set, so repeated hints cost nothing.
package struct EffectHints: Equatable, Sendable {
    package fileprivate(set) var changes = ChangeSet()
    /// More has changed than was kept: look at everything.
    package fileprivate(set) var isIncomplete = false

    /// Bounds the memory of a slow consumer.
    private static let keyLimit = 65_536

    fileprivate mutating func add(_ effect: Effect) {
        guard !isIncomplete, case .changed(let new) = effect else { return }
        if changes.count + new.count > Self.keyLimit {
            self = EffectHints(isIncomplete: true)
        } else {
            changes.add(effect)
        }
    }
}

/// Hints for one consumer, merged while it is busy: it is never more than one element behind.
///
/// The first element comes at once and is incomplete, since a consumer begins with a full look.
package struct EffectStream: AsyncSequence, Sendable {
    private let inbox: EffectInbox

    package init(inbox: EffectInbox) {
        self.inbox = inbox
    }

    package struct AsyncIterator: AsyncIteratorProtocol {
        let inbox: EffectInbox
        var bell: AsyncStream<Void>.Iterator

        /// Ends with the driver or with the task.
        package mutating func next() async -> EffectHints? {
            await bell.next().map { inbox.take() }
        }
    }

    package func makeAsyncIterator() -> AsyncIterator {
        AsyncIterator(inbox: inbox, bell: inbox.bell.makeAsyncIterator())
    }
}

/// Collects hints between two looks of one consumer.
package final class EffectInbox: Sendable {
    /// Buffers one ring: it says that there is something, not what.
    fileprivate let bell: AsyncStream<Void>
    private let ringer: AsyncStream<Void>.Continuation
    private let hints: Mutex<EffectHints>

    package init() {
        (bell, ringer) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
        hints = Mutex(EffectHints(isIncomplete: true))
        ringer.yield()
    }

    /// Never waits: a slow consumer does not hold the log.
    package func wake(for effects: [Effect]) {
        guard !effects.isEmpty else { return }
        hints.withLock { hints in
            for effect in effects { hints.add(effect) }
        }
        ringer.yield()
    }

    /// More has changed than anyone can tell.
    package func wakeForEverything() {
        hints.withLock { $0 = EffectHints(isIncomplete: true) }
        ringer.yield()
    }

    package func finish() { ringer.finish() }

    fileprivate func take() -> EffectHints {
        hints.withLock { hints in
            defer { hints = EffectHints() }
            return hints
        }
    }
}
