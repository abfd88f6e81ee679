/// A duration after which data may be deleted, such as a retention rule, an undo window or a lock.
///
/// It has the syntax of `GoDuration` without the unit `m`, which means months in restic and Borg.
package enum RetentionPeriod {
    /// What an error says is expected.
    package static let syntax =
        "a duration such as 12h, 30d or 1y (write min for minutes and mo for months)"

    /// Returns `nil` for invalid text, and for text with the unit `m`.
    package static func parse(_ text: String) -> Duration? {
        GoDuration.units(in: text).contains("m") ? nil : GoDuration.parse(text)
    }

    /// Like `parse`, but accepts `m` after hours or before seconds, as the Go clients of
    /// ipfs-cluster write it: `1h30m`, `6m0s`.
    static func parseAllowingGoMinutes(_ text: String) -> Duration? {
        let goFormats: [[Substring]] = [["h", "m"], ["m", "s"], ["h", "m", "s"]]
        return goFormats.contains(GoDuration.units(in: text)) ? GoDuration.parse(text) : parse(text)
    }

    /// A text that `parse` reads as the same duration, in the largest unit that divides it.
    package static func text(_ duration: Duration) -> String {
        let (seconds, attoseconds) = duration.components
        guard attoseconds == 0 else { return "\(Int(duration / .milliseconds(1)))ms" }
        let units: [(name: String, seconds: Int64)] = [("d", 86_400), ("h", 3_600), ("min", 60)]
        let unit = units.first { seconds.isMultiple(of: $0.seconds) } ?? (name: "s", seconds: 1)
        return "\(seconds / unit.seconds)\(unit.name)"
    }
}
