import IngestAPI
import Pinset
import S3Protocol
import Spill
import Synchronization

/// The open multipart uploads of recently listed buckets, by key and then by age.
///
/// An upload's description never changes, so it is read from its draft only once.
final class OpenUploadIndex: Sendable {
    struct Upload: Sendable {
        let id: String
        let key: [UInt8]
        let target: String
        let checksum: MultipartChecksum?
        let initiated: WallTime
    }

    private struct Listing: Sendable {
        let drafts: DraftNames?
        let uploads: [Upload]
    }

    private static let byteLimit = 8 << 20
    private static let uploadByteCount = 256

    /// A lock, because listings run concurrently.
    private let listings = Mutex(RecentValues<DatasetID, Listing>(capacity: byteLimit))

    /// - Parameters:
    ///   - drafts: Those that the dataset has now.
    ///   - ids: The uploads among `drafts`. Only evaluated if the drafts have changed.
    ///   - read: Returns `nil` for an upload that has ended meanwhile.
    func uploads(
        of dataset: DatasetID, among drafts: DraftNames, ids: (DraftNames) -> [String],
        read: (String) async throws -> Upload?
    ) async throws -> [Upload] {
        let known = listings.withLock { $0.value(for: dataset) }
        if let known, known.drafts.map(drafts.isUnchanged(since:)) == true { return known.uploads }
        let ids = ids(drafts)
        var unread = Set(ids)
        var uploads = known?.uploads.filter { unread.remove($0.id) != nil } ?? []
        for id in unread {
            if let upload = try await read(id) { uploads.append(upload) }
        }
        uploads.sort { $0.key == $1.key ? $0.id < $1.id : $0.key.lexicographicallyPrecedes($1.key) }
        // Only a complete listing stands for these drafts.
        let listing = Listing(drafts: uploads.count == ids.count ? drafts : nil, uploads: uploads)
        let cost = uploads.reduce(Self.uploadByteCount) { $0 + Self.uploadByteCount + $1.key.count }
        listings.withLock { $0.insert(listing, for: dataset, cost: cost) }
        return uploads
    }
}
