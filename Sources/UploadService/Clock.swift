import Foundation
import IngestAPI
import Pinset

extension WallTime {
    /// This machine's clock.
    package static var now: WallTime {
        WallTime(milliseconds: LogTime.wallClock().millisecondsSinceEpoch)
    }

    /// One before 1970 is 1970.
    package init(_ date: Date) {
        self.init(milliseconds: UInt64(max(0, date.timeIntervalSince1970) * 1000))
    }
}

extension LogTime {
    /// A time a user gave; one before 1970 is 1970.
    package init(_ time: WallTime) {
        let milliseconds = max(0, time.seconds) * 1000 + Int64(time.nanoseconds / 1_000_000)
        self.init(millisecondsSinceEpoch: UInt64(milliseconds))
    }
}
