import Pinset

/// The part of a quota that an owner's pins and other open uploads leave for one request.
package struct QuotaAllowance: Equatable, Sendable {
    static let unlimited = QuotaAllowance(quotaByteCount: .max, used: Charge())

    let quotaByteCount: Int
    private let used: Charge

    package init(quotaByteCount: Int, used: Charge) {
        self.quotaByteCount = quotaByteCount
        self.used = used
    }

    var byteCount: Int { max(0, quotaByteCount - used.byteCount) }

    /// How far a reservation may run ahead of the data. Reservations count against the quota, so
    /// one upload must leave most of it to the owner's other uploads.
    var reservationStepByteCount: Int { byteCount / 16 + Charge.itemByteCount }

    package func check(_ added: Charge) throws(CommitError) {
        if (used + added).byteCount - used.byteCount > byteCount { throw .quotaExceeded(self) }
    }

    /// Refuses content of a known size before its first byte, so that it cannot use up the quota.
    ///
    /// The size counts as overhead, whose free part covers the framing of a small request. What
    /// compression leaves of the content is not known beforehand.
    package func admit(byteCount: Int, _ options: UploadOptions) throws(CommitError) {
        guard byteCount > 0, !options.compresses else { return }
        do {
            try check(Charge(overheadByteCount: byteCount))
        } catch {
            throw .quotaExceeded(self, byteCount: byteCount)
        }
    }
}
