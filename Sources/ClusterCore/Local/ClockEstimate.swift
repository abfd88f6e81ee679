import Pinset

/// Bounds on the current time. Pins expire by the earliest and the cluster time is reset to the
/// latest, so that uncertainty never shortens a lifetime.
struct ClockEstimate: Equatable {
    /// Differences up to this many milliseconds are skew, not a jump.
    static let tolerance: UInt64 = 60_000

    var earliest: LogTime
    var latest: LogTime

    /// The bounds that a majority of `peerCount` clocks confirms; `nil` with too few readings.
    static func majority(of readings: [ClockEstimate], peerCount: Int) -> ClockEstimate? {
        let index = max(peerCount, readings.count) / 2
        guard index < readings.count else { return nil }
        return ClockEstimate(
            earliest: readings.map(\.earliest).sorted(by: >)[index],
            latest: readings.map(\.latest).sorted()[index])
    }
}

extension LogTime {
    func isFarAhead(of other: LogTime) -> Bool {
        self > other
            && millisecondsSinceEpoch - other.millisecondsSinceEpoch > ClockEstimate.tolerance
    }

    func advanced(by duration: Duration) -> LogTime {
        LogTime(
            millisecondsSinceEpoch: millisecondsSinceEpoch
                &+ UInt64(max(0, duration / .milliseconds(1))))
    }
}
