import DatasetEditing
import EditService
import Importer
import NIOCore
import PathAttributes
import UploadService

/// Turns one object or part into a file.
struct ObjectFetcher: Sendable {
    struct Fetched: Sendable {
        let entry: TreeEntry
        /// Those that are not in the layer yet.
        var blocks: [Block] = []
        var attributes: [String: String] = [:]
        var warning: String?
    }

    let downloader: Downloader
    let options: ImportOptions
    let environment: ImportEnvironment

    func isSmall(_ item: PlanItem) -> Bool {
        item.action == .fetch && (item.object.kind == .symlink || fits(item.object.byteCount))
    }

    /// Needs no layer, so many can run concurrently.
    ///
    /// - Returns: `nil` if the object has become too large for that.
    func fetchInMemory(_ item: PlanItem) async throws -> Fetched? {
        try await downloader.read(item.object) { download in
            let isFile = item.object.kind == .file
            guard !isFile || fits(download.expectedByteCount ?? 0) else { return nil }
            var bytes = ByteBuffer()
            bytes.reserveCapacity(download.expectedByteCount ?? 0)
            while let piece = try await download.next() {
                bytes.writeImmutableBuffer(piece)
                guard !isFile || fits(bytes.readableBytes) else { return nil }
            }
            let (metadata, scratch) = (
                download.head.metadata, environment.maker.peer.storage.scratch
            )
            let small = try bytes.withUnsafeReadableBytes {
                isFile
                    ? try SmallFile($0, metadata: metadata, options: options, scratch: scratch)
                    : try SmallFile(
                        symlinkTo: Array($0), metadata: metadata, options: options, scratch: scratch
                    )
            }
            return try await Self.described(
                Fetched(entry: TreeEntry(small.entry), blocks: small.blocks), item, download)
        }
    }

    /// A failed attempt leaves blocks in the layer that nothing links to.
    func fetch(_ item: PlanItem, into layer: LayerBuilder) async throws -> Fetched {
        let object = item.object
        func store(_ download: inout ObjectDownload) async throws -> Fetched {
            // A part is only a list of leaves, and the join adds the listed metadata.
            let file = try await layer.importFile(
                options: options, metadata: item.action == .part ? .none : download.head.metadata,
                slabs: environment.slabs
            ) { sink in
                while let piece = try await download.next() { try await sink(piece) }
            }
            return try await Self.described(Fetched(entry: file), item, download)
        }
        guard item.action == .part else { return try await downloader.read(object, store) }
        var download = try await ObjectDownload(
            object, range: item.range,
            of: ObjectContent(version: object.version, isStrong: true, byteCount: object.byteCount),
            by: downloader)
        return try await store(&download)
    }

    private func fits(_ byteCount: Int?) -> Bool {
        byteCount.map { SmallFile.canHold(byteCount: $0, options: options) } ?? false
    }

    /// An object that has changed since the listing gets no stamp, so the next import fetches it.
    private static func described(_ content: Fetched, _ item: PlanItem, _ download: ObjectDownload)
        async throws -> Fetched
    {
        var fetched = content
        (fetched.attributes, fetched.warning) =
            try await download.head.loadAttributes?() ?? ([:], download.warning)
        if download.isListedVersion || item.object.sha256 != nil {
            fetched.attributes[attribute: .importStamp] = item.stamp
        }
        return fetched
    }
}
