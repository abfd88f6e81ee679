import PosixIO
import Synchronization

/// A hard disk, and whether its readers currently compete for its head.
///
/// Prefetching saves seeks, but filling the page cache costs as much CPU time as hashing. A reader
/// that has the disk to itself causes no seeks, so it reads directly.
package final class SeekingDisk: Sendable {
    struct Head {
        /// A reader causes a few seeks where it passes from one file to the next.
        private static let creditLimit = 12
        private static let seekCost = 2

        private var file: UInt32?
        private var end = 0
        private var credit = creditLimit

        /// Records a read.
        ///
        /// - Returns: Whether most recent reads have continued their predecessors.
        mutating func isStreaming(_ range: Range<Int>, ofFile serial: UInt32) -> Bool {
            let isContinued = file == serial && abs(range.lowerBound - end) < range.count / 2
            credit = max(0, min(Self.creditLimit, credit + (isContinued ? 1 : -Self.seekCost)))
            file = serial
            end = range.upperBound
            return credit > Self.creditLimit / 3
        }
    }

    let device: HardDisk
    /// Several workers read concurrently.
    let head = Mutex(Head())

    init(_ device: HardDisk) { self.device = device }
}
