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
}
