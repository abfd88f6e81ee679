import FileImport
import PosixIO
import Synchronization

/// What the service has reported about streams, for all uploads of a command.
final class StreamSupport: Sendable {
    /// `nil` until it has been asked, and 0 if it has no streams.
    fileprivate let limit = Mutex<Int?>(nil)
}

extension UploadContext {
    /// An upload with fewer new bytes uses no streams, because it would fill only one.
    var streamedByteCount: Int { 2 * StreamUnit.fullByteCount }

    /// Whether an upload of this input would use streams, if the service supports them.
    package func mayUseStreams(for input: AddInput, newByteCount: Int) -> Bool {
        isResumable && input.stream == nil && input.archive == nil
            && newByteCount >= streamedByteCount
    }

    func supportsStreams() async throws -> Bool { try await streamsPerUpload() != nil }

    /// The most streams of one upload; `nil` if the service does not support streams.
    func streamsPerUpload() async throws -> Int? {
        var limit = streamSupport.limit.withLock(\.self)
        if limit == nil {
            let reported = try await retrying { try await client.streamLimit() } ?? 0
            streamSupport.limit.withLock { $0 = reported }
            limit = reported
        }
        guard let limit, limit > 0 else { return nil }
        let offered = limit * client.addressCount
        // The walk needs most of a low limit on open files.
        let descriptors = (OpenFileLimit.current - 16) / 8
        let units = MemoryBudget.automatic().byteCount / StreamUnit.fullByteCount
        return streamCount ?? max(1, min(offered, descriptors, units, 64) / jobCount)
    }
}
