import FileImport

/// The connection, resources and settings that concurrent uploads share.
package struct UploadContext: Sendable {
    package let client: ServiceClient
    package let workshop: ImportWorkshop
    private(set) var retries: Retries
    let pace: SendPace?
    let sizeLimit: RequestSizeLimit
    let notify: NoticeHandler
    let streamSupport = StreamSupport()
    /// The streams of one upload; `nil` chooses the number.
    package var streamCount: Int?
    /// The uploads that run concurrently, and share the default number of streams.
    package var jobCount = 1
    /// Otherwise an upload ends with its first failure, and leaves nothing for a rerun.
    private(set) var isResumable = true
    package var base = UploadBase.newestVersion
    /// The upload that holds the base, so that its blocks can be found after its deletion too.
    var baseHold: String?
    /// An upload with fewer new bytes uses no streams.
    var streamThreshold = UploadContext.streamedByteCount
    /// Reads every file, even if the hash cache lists it as unchanged.
    package var rehashes = false
    package var progress: any ProgressDisplay = HiddenProgress()
    /// Receives every entry except the root.
    package var onEntry: EntryLog.Handler = { _ in }
    /// Unlike `onEntry`, it forgets the entries of a walk that is repeated.
    var record: EntryRecord?

    /// - Parameters:
    ///   - retryDuration: How long to retry without progress. `nil` means 10 minutes, but no
    ///     retry if the service is unreachable at the start.
    ///   - bytesPerSecond: The rate limit for all uploads together, at least 1.
    package init(
        _ client: ServiceClient, retryDuration: Duration?, bytesPerSecond: Int? = nil,
        notify: @escaping NoticeHandler
    ) throws {
        self.client = client
        self.notify = notify
        workshop = try ImportWorkshop()
        retries = Retries(
            patience: retryDuration ?? .seconds(600), waitsForService: retryDuration != nil,
            notify: notify)
        pace = bytesPerSecond.map { SendPace(bytesPerSecond: $0) }
        sizeLimit = RequestSizeLimit(notify: notify)
    }

    package mutating func disableResuming() {
        isResumable = false
        retries.patience = .zero
    }

    /// Repeats a request that changes nothing after transient failures.
    func retrying<Value>(_ request: () async throws -> Value) async throws -> Value {
        var retries = self.retries
        return try await retries.run(request)
    }
}
