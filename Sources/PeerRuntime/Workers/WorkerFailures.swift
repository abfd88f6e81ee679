extension Error {
    /// Whether the task was cancelled or the replicated state has failed, so that a retry is futile.
    package var stopsWorker: Bool {
        self is LogError || self is StateStoreError || self is CancellationError
    }
}

extension Sequence {
    /// Processes every element, then throws the last error, so that one failure blocks no other work.
    package func forEachDespiteFailures(_ body: (Element) async throws -> Void) async throws {
        var failure: (any Error)?
        for element in self {
            do {
                try await body(element)
            } catch {
                if error.stopsWorker { throw error }
                failure = error
            }
        }
        if let failure { throw failure }
    }
}
