import NIOCore
import Synchronization

/// The bytes that some connections have accepted, and that their sockets have not.
///
/// The HTTP client takes a body that is in memory all at once, so only this shows how fast it leaves.
final class SendBacklog: Sendable {
    private let channels = Mutex<[ObjectIdentifier: any Channel]>([:])

    func watch(_ channel: any Channel) {
        let id = ObjectIdentifier(channel)
        channels.withLock { $0[id] = channel }
        channel.closeFuture.whenComplete { _ in self.channels.withLock { $0[id] = nil } }
    }

    var byteCount: Int {
        get async {
            var total = 0
            for channel in channels.withLock({ Array($0.values) }) {
                // Only a closed channel fails, and it sends nothing more.
                total += (try? await channel.getOption(.bufferedWritableBytes).get()) ?? 0
            }
            return total
        }
    }
}
