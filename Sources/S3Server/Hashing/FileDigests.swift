import Multiformats
import Spill
import Synchronization

/// The MD5s of recently inspected files that have none stored, by CID.
final class FileDigests: Sendable {
    /// Tools treat a larger file like Amazon's multipart objects, which have no MD5 either.
    static let fileByteLimit = 8 << 20

    /// A lock, because requests run concurrently.
    private let digests = Mutex(RecentValues<CID, [UInt8]>(capacity: 16_384))

    func md5(of file: CID, compute: () async throws -> [UInt8]) async rethrows -> [UInt8] {
        if let known = digests.withLock({ $0.value(for: file) }) { return known }
        let digest = try await compute()
        digests.withLock { $0.insert(digest, for: file) }
        return digest
    }
}
