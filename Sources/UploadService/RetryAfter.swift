import Foundation

/// The `Retry-After` field of RFC 9110, section 10.2.3.
package enum RetryAfter {
    /// RFC 9110, 5.6.7: the preferred format and the two obsolete ones.
    private static let datePatterns = [
        "EEEE, dd-MMM-yy HH:mm:ss 'GMT'", "EEE, dd MMM yyyy HH:mm:ss 'GMT'",
        "EEE MMM d HH:mm:ss yyyy",
    ]

    /// - Returns: `nil` if `text` is neither a number of seconds nor an HTTP date.
    package static func delay(_ text: String, now: Date) -> Duration? {
        if let seconds = UInt32(text) { return .seconds(seconds) }
        let format = DateFormatter()
        format.locale = Locale(identifier: "en_US_POSIX")
        format.timeZone = TimeZone(identifier: "GMT")
        format.twoDigitStartDate = now.addingTimeInterval(-50 * 365 * 86400)
        let spaced = text.split(separator: " ").joined(separator: " ")
        for pattern in datePatterns {
            format.dateFormat = pattern
            guard let date = format.date(from: spaced) else { continue }
            return .seconds(max(0, date.timeIntervalSince(now).rounded(.up)))
        }
        return nil
    }
}
