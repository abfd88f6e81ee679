import PosixIO

/// Confirms that a path still leads to the disk that was opened there.
///
/// The mount point of an unmounted disk looks like an empty disk. Check it before creating a
/// directory, reporting free space or declaring a file lost.
package struct DiskWatch: Sendable {
    /// Blocks, and throws `DiskOffline` if the disk is gone.
    package let check: @Sendable () throws -> Void
    /// Requests a probe after a failed write.
    package let requestProbe: @Sendable () -> Void
    private let workers: WorkerPool

    package init(
        workers: WorkerPool, check: @escaping @Sendable () throws -> Void,
        requestProbe: @escaping @Sendable () -> Void = {}
    ) {
        self.workers = workers
        self.check = check
        self.requestProbe = requestProbe
    }

    /// Runs `check` on a worker.
    package func verify() async throws { try await workers.run(check) }
}
