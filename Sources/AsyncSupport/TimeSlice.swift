/// Keeps a long computation from occupying a thread of the shared pool, and from outliving its
/// cancellation. An `await` alone does neither if the callee has its result in a cache.
package struct TimeSlice: Sendable {
    private static let length = Duration.milliseconds(2)

    private var start = ContinuousClock.now

    package init() {}

    /// Lets other tasks run once the slice is used up.
    package mutating func yieldIfElapsed() async throws {
        try Task.checkCancellation()
        guard start.duration(to: .now) >= Self.length else { return }
        await Task.yield()
        start = .now
    }
}
