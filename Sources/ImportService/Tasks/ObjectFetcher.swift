import DatasetEditing
import EditService
import Importer
import NIOCore
import UploadService

/// Turns one object or part into a file.
struct ObjectFetcher: Sendable {
    struct Fetched: Sendable {
        let entry: TreeEntry
        /// Those that are not in the layer yet.
        var blocks: [Block] = []
        var attributes: [String: String]
    }

    /// How often an object that changes is read from its start.
    private static let attemptLimit = 4

    let source: any SourceReader
    let retries: SourceRetries
    let meter: TransferMeter
    let options: ImportOptions
    let environment: ImportEnvironment

    func isSmall(_ item: PlanItem) -> Bool {
        item.action == .fetch && (item.object.kind == .symlink || fits(item.object.byteCount))
    }

    /// Needs no layer, so many can run concurrently.
    ///
    /// - Returns: `nil` if the object has become too large for that.
    func fetchInMemory(_ item: PlanItem) async throws -> Fetched? {
        try await downloading(item) { download in
            let isFile = item.object.kind == .file
            guard !isFile || fits(download.head.byteCount) else { return nil }
            var bytes = ByteBuffer()
            bytes.reserveCapacity(download.head.byteCount ?? 0)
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
            return Fetched(
                entry: TreeEntry(small.entry), blocks: small.blocks,
                attributes: Self.attributes(of: item, download))
        }
    }

    /// A failed attempt leaves blocks in the layer that nothing links to.
    func fetch(_ item: PlanItem, into layer: LayerBuilder) async throws -> Fetched {
        try await downloading(item) { download in
            // A part is only a list of leaves, and the join adds the listed metadata.
            let isPart = item.action == .part
            let file = try await layer.importFile(
                options: options, metadata: isPart ? .none : download.head.metadata,
                slabs: environment.slabs
            ) { sink in
                while let piece = try await download.next() { try await sink(piece) }
            }
            return Fetched(entry: file, attributes: Self.attributes(of: item, download))
        }
    }

    private func fits(_ byteCount: Int?) -> Bool {
        byteCount.map { SmallFile.canHold(byteCount: $0, options: options) } ?? false
    }

    private func downloading<Value>(
        _ item: PlanItem, _ body: (inout ObjectDownload) async throws -> Value
    ) async throws -> Value {
        var attempt = 1
        while true {
            do {
                var download = try await ObjectDownload(
                    item.object, range: item.action == .part ? item.range : nil, from: source,
                    retries: retries, meter: meter)
                return try await body(&download)
            } catch let fault as SourceFault
                where fault.kind == .changed && item.action != .part && attempt < Self.attemptLimit
            {
                try await Task.sleep(for: environment.settings.retryDelay * attempt)
                attempt += 1
            }
        }
    }

    /// An object that has changed since the listing gets no stamp, so the next import fetches it.
    private static func attributes(of item: PlanItem, _ download: ObjectDownload) -> [String:
        String]
    {
        var attributes = download.head.attributes
        if download.isListedVersion || item.object.sha256 != nil {
            attributes[ImportAttribute.stamp] = item.stamp
        }
        return attributes
    }
}
