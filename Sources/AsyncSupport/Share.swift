/// Divides a limited resource among owners, so that none can take all of it.
package enum Share {
    /// An owner can take three quarters of what the others leave.
    ///
    /// - Parameters:
    ///   - count: The size of the request.
    ///   - heldCount: What the owner has already.
    ///   - freeCount: What no owner has.
    package static func allowsAnother(_ count: Int = 1, heldCount: Int, freeCount: Int) -> Bool {
        heldCount <= 3 * (freeCount - count)
    }
}
