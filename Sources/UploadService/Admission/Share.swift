/// Divides a limited resource among owners, so that none can take all of it.
enum Share {
    /// An owner can take three quarters of what the others leave.
    ///
    /// - Parameters:
    ///   - heldCount: What the owner has already.
    ///   - freeCount: What no owner has.
    static func allowsAnother(heldCount: Int, freeCount: Int) -> Bool {
        heldCount <= 3 * (freeCount - 1)
    }
}
