import Synchronization

/// Renews the lease of an open upload and of its streams, because a client can walk and hash for
/// days without having anything to send.
final class LeaseKeeper: Sendable {
    /// Also applies while the lease is unknown.
    private static let longestPause = Duration.seconds(60)

    /// Unstructured, because the upload is opened deep inside an attempt. `stop` cancels it.
    private let renewing = Mutex<Task<Void, Never>?>(nil)

    /// Renews this upload from now on, instead of any other.
    func keep(_ upload: String, _ client: ServiceClient) {
        let task = Task {
            var pause = Self.longestPause
            repeat {
                if let lease = await Self.renew(upload, client) {
                    pause = max(.milliseconds(250), min(Self.longestPause, lease / 4))
                }
                // Sleeping fails only on cancellation.
            } while (try? await Task.sleep(for: pause)) != nil
        }
        renewing.withLock { exchange(&$0, with: task) }?.cancel()
    }

    func stop() { renewing.withLock { $0.take() }?.cancel() }

    /// A failed renewal is repeated, and the upload's own requests report what is wrong.
    private static func renew(_ upload: String, _ client: ServiceClient) async -> Duration? {
        guard let (status, lease) = try? await client.renewLease(of: upload) else { return nil }
        for stream in status.streams ?? [] { _ = try? await client.renewLease(of: stream) }
        return lease
    }
}
