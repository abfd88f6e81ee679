import IngestAPI
import S3Protocol

/// The `Retry-After` field of RFC 9110, section 10.2.3.
package enum RetryAfter {
    /// - Returns: `nil` if `text` is neither a number of seconds nor an HTTP date.
    package static func delay(_ text: String, now: WallTime) -> Duration? {
        if let seconds = UInt32(text) { return .seconds(seconds) }
        return WallTime(httpDate: text).map { .seconds(max(0, $0.seconds - now.seconds)) }
    }
}
