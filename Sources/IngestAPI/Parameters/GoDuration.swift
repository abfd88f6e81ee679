/// Durations as Go writes them: `90s`, `1h30m`, `1.5h`, `-2ms`, `0`. The units `min`, `d`, `w`, `mo`
/// and `y`, and spaces around units, are also accepted.
///
/// Months and years are never shorter than those of the calendar: a month has 31 days, and years
/// have 365.25 days each, rounded up to whole days.
package enum GoDuration {
    private static let day: Int64 = 86_400_000_000_000
    private static let nanosecondsPerUnit: [Substring: Int64] = [
        "ns": 1, "us": 1000, "µs": 1000, "μs": 1000, "ms": 1_000_000, "s": 1_000_000_000,
        "m": 60_000_000_000, "min": 60_000_000_000, "h": 3_600_000_000_000,
        "d": day, "w": 7 * day, "mo": 31 * day, "y": 365 * day + day / 4,
    ]

    /// Returns nil for invalid text and beyond 64 bits of
    /// nanoseconds (292 years). Fractions of a nanosecond are dropped.
    package static func parse(_ text: String) -> Duration? {
        var rest = Substring(TextFile.trimmed(text))
        let isNegative = rest.first == "-"
        if let sign = rest.first, sign == "-" || sign == "+" { rest.removeFirst() }
        if rest == "0" { return .zero }
        guard !rest.isEmpty else { return nil }
        var total: Int128 = 0
        while !rest.isEmpty {
            guard let part = takePart(&rest), total + part <= Int64.max else { return nil }
            total += part
        }
        return .nanoseconds(Int64(isNegative ? -total : total))
    }

    /// The units of a duration, in the order in which they are written.
    static func units(in text: String) -> [Substring] { text.split { !$0.isLetter } }

    /// A text that is read as the same span.
    ///
    /// - Precondition: It has 64 bits of nanoseconds, as what was read has.
    package static func text(_ span: Duration) -> String {
        let (seconds, attoseconds) = span.components
        return "\(seconds * 1_000_000_000 + attoseconds / 1_000_000_000)ns"
    }

    private static func takePart(_ rest: inout Substring) -> Int128? {
        let whole = takeDigits(&rest)
        var fraction = Substring()
        if rest.first == "." {
            rest.removeFirst()
            fraction = takeDigits(&rest)
        }
        guard !(whole.isEmpty && fraction.isEmpty), whole.isEmpty || Int64(whole) != nil else {
            return nil
        }
        rest = rest.drop(while: \.isWhitespace)
        let unit = rest.prefix(while: \.isLetter)
        guard let scale = nanosecondsPerUnit[unit] else { return nil }
        rest = rest.dropFirst(unit.count).drop(while: \.isWhitespace)
        let exact = (Int128(whole) ?? 0) * Int128(scale) + Int128(part(fraction, of: scale))
        let step = unit == "y" ? Int128(day) : 1
        return (exact + step - 1) / step * step
    }

    private static func takeDigits(_ rest: inout Substring) -> Substring {
        let digits = rest.prefix { $0.isASCII && $0.isNumber }
        rest = rest.dropFirst(digits.count)
        return digits
    }

    private static func part(_ fraction: Substring, of scale: Int64) -> Int64 {
        let digits = fraction.utf8.prefix(18)
        let numerator = digits.reduce(Int64(0)) { $0 * 10 + Int64($1 - UInt8(ascii: "0")) }
        let denominator = digits.reduce(1.0) { product, _ in product * 10 }
        return Int64(Double(numerator) * (Double(scale) / denominator))
    }
}
