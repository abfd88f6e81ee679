/// Parses sizes in flags, settings and URLs.
package enum ByteSize {
    private static let prefixes: [Character] = ["k", "m", "g", "t", "p", "e"]

    /// The bytes in `1048576`, `500G`, `2GiB` or `1.5 TB`, rounded down; `nil` for invalid text and
    /// on overflow.
    ///
    /// `GB` is decimal; `G`, `Gi` and `GiB` are binary. Units are case-insensitive.
    package static func parse(_ text: String) -> Int? {
        let text = TextFile.trimmed(text)
        let number = text.prefix { $0.isASCII && $0.isNumber || $0 == "." }
        let unit = text.dropFirst(number.count).drop(while: \.isWhitespace).lowercased()
        let parts = number.split(separator: ".", omittingEmptySubsequences: false)
        // A fraction without a unit is more likely a thousands separator, as in 1.000.
        guard let factor = factor(of: unit), parts.count <= (factor == 1 ? 1 : 2),
            let digits = UInt128(parts.joined()),
            case (let scaled, false) = digits.multipliedReportingOverflow(by: factor)
        else { return nil }
        let fraction = parts.count == 2 ? parts[1] : ""
        return Int(exactly: fraction.reduce(scaled) { value, _ in value / 10 })
    }

    private static func factor(of unit: String) -> UInt128? {
        if ["", "b", "byte", "bytes"].contains(unit) { return 1 }
        guard let first = unit.first, let power = prefixes.firstIndex(of: first) else { return nil }
        let base: UInt128
        switch unit.dropFirst() {
        case "b": base = 1000
        case "", "i", "ib": base = 1024
        default: return nil
        }
        return (0..<power).reduce(base) { value, _ in value * base }
    }
}
