import IngestAPI
import NIOSSL

/// What a peer may import from, and how.
package struct ImportSettings: Sendable {
    package var sources: [SourceURL] = []
    /// The tasks that a peer performs concurrently.
    package var workerCount = 4
    /// The size that units grow to in a large import.
    package var unitByteLimit = 10 << 30
    package var tls = TLSConfiguration.makeClientConfiguration()
    /// Has the `AWS_*` variables and `HOME`.
    package var environment: [String: String] = [:]
    /// The daemon's own files and directories, which no import reads.
    package var privatePaths: [String] = []
    /// Before the first repetition of a request to a source, or of a task.
    package var retryDelay = Duration.milliseconds(250)

    package init() {}
}
