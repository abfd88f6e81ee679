import Synchronization

/// Divides the daemon's limit of open files among the users whose demand grows with the load.
///
/// A reserve comes first. Of the rest, accepted connections get three eighths, cached shard files one
/// eighth and scratch files a quarter. The last quarter remains for the outgoing connections and the
/// files of the transfers in progress.
package struct DescriptorBudget: Sendable, Equatable {
    /// The limit is too low to serve a default number of uploads.
    package struct TooSmall: Error, Equatable, CustomStringConvertible {
        package let limit: Int
        package let minimum: Int

        package var description: String {
            "the open file limit is \(limit), but this daemon needs at least \(minimum); raise the "
                + "hard limit with `ulimit -n` as root, LimitNOFILE in a systemd unit, or "
                + "`--ulimit nofile` for a container"
        }
    }

    /// For the state, the log, the listening sockets and the runtime.
    private static let baseReserve = 128
    /// An event loop has an epoll instance, an event and a timer.
    private static let reservePerProcessor = 3
    /// For a disk's lock, its journal and the runs of its catalogue.
    private static let reservePerDisk = 12
    private static let minimumSharedCount = 384
    /// Each connection takes memory before its client is authenticated.
    private static let maximumConnectionCount = 8192

    private static let installed = Mutex(DescriptorBudget())

    /// The budget of this process. Set it at startup, before any listener or store exists.
    package static var current: DescriptorBudget {
        get { installed.withLock { $0 } }
        set { installed.withLock { $0 = newValue } }
    }

    private let limit: Int
    private let reserve: Int
    private let listenerCount: Int

    package init(
        limit: Int = OpenFileLimit.current, listenerCount: Int = 1, diskCount: Int = 0,
        processorCount: Int = ProcessorCount.available
    ) {
        self.limit = limit
        self.listenerCount = listenerCount
        reserve =
            Self.baseReserve + processorCount * Self.reservePerProcessor
            + diskCount * Self.reservePerDisk
    }

    package func checkMinimum() throws(TooSmall) {
        let minimum = reserve + Self.minimumSharedCount
        guard limit >= minimum else { throw TooSmall(limit: limit, minimum: minimum) }
    }

    /// The connections that one listener serves. Equal shares keep clients from crowding out peers.
    package var connectionCount: Int {
        min(Self.maximumConnectionCount, 3 * eighth / listenerCount * 8 / 9)
    }

    /// A listener stops accepting at this count, which includes connections that are closing.
    package var acceptedCount: Int { connectionCount + connectionCount / 8 }

    /// The descriptors of all shard files that stay open for readers.
    package var cachedShardCount: Int { eighth }

    package var scratchFileCount: Int { 2 * eighth }

    private var eighth: Int { max(Self.minimumSharedCount, limit - reserve) / 8 }
}
