/// The part of a token's quota that its pins and other open uploads leave for one upload.
package struct QuotaAllowance: Equatable, Sendable {
    static let unlimited = QuotaAllowance(quotaByteCount: .max, byteCount: .max)

    let quotaByteCount: Int
    let byteCount: Int

    /// - Parameter storedByteCount: The sum of the upload's block sizes.
    package func check(_ storedByteCount: Int) throws(CommitError) {
        if storedByteCount > byteCount { throw .quotaExceeded(self) }
    }
}
