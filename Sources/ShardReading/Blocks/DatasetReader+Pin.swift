import Pinset

extension DatasetReader {
    /// When the root was pinned; `nil` if the DAG is only a part of a pinned root.
    package func loadPinTime() async throws -> LogTime? {
        try await reader.environment.driver.read {
            $0.root(root, seenBy: reader.restrictedToken)?.pinnedAt
        }
    }
}
