import IngestAPI

/// A served certificate that has expired, or expires within 30 days.
package struct CertificateExpiry {
    private static let warningSeconds: Int64 = 30 * 86_400

    private let setting: String
    private let end: WallTime
    let hasExpired: Bool

    /// - Parameter end: In seconds since 1970.
    package init?(setting: String, end: Int, now: WallTime) {
        guard Int64(end) - now.seconds <= Self.warningSeconds else { return nil }
        (self.setting, self.end) = (setting, WallTime(seconds: Int64(end)))
        hasExpired = Int64(end) < now.seconds
    }

    package var message: String {
        "the certificate in \(setting) \(hasExpired ? "expired" : "expires") at \(end)"
    }

    package var remedy: String {
        "if it is your own, replace the file, which needs no restart; if ingestd has issued it, run "
            + "`ingestd tls renew` on that server"
    }
}
