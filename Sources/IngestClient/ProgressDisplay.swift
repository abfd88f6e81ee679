import FileImport

/// Shows the progress of transfers to the user.
package protocol ProgressDisplay: Sendable {
    /// When `false`, an upload does not poll the service for the progress of its commit.
    var isShown: Bool { get }

    /// Displays `meter` while `body` runs.
    func showing<Result>(
        _ meter: ProgressMeter, totalByteCount: Int?, _ body: () async throws -> Result
    ) async throws -> Result
}

struct HiddenProgress: ProgressDisplay {
    let isShown = false

    func showing<Result>(
        _ meter: ProgressMeter, totalByteCount: Int?, _ body: () async throws -> Result
    ) async throws -> Result {
        try await body()
    }
}
