import DatasetEditing
import EditService
import Hummingbird
import NIOCore
import Pinset
import S3Protocol
import ShardPlanner

/// The parts that a completion lists, checked against the stored ones.
private struct SelectedParts: Sendable {
    let parts: [MultipartUpload.Part]
    let holders: [UploadID]
    /// Of the complete object.
    var attributes: ObjectAttributes

    init(
        _ completion: MultipartCompletion, of upload: MultipartUpload, in snapshot: DraftSnapshot
    ) async throws {
        let stored = try await MultipartUpload.parts(
            in: snapshot, limit: S3Limits.partNumbers.count)
        let byNumber = Dictionary(stored.map { ($0.number, $0) }) { first, _ in first }
        let listed = completion.parts.map { byNumber[$0.number] }
        parts = listed.compactMap(\.self)
        holders = snapshot.draft?.writes.map(\.id) ?? []
        attributes = upload.attributes
        attributes.uploadID = upload.id
        try completion.complete(
            &attributes, checksum: upload.checksum,
            stored: listed.map {
                $0.map { (Int(clamping: $0.file.fileByteCount), $0.attributes) }
            })
    }

    var files: [TreeEntry] { parts.map(\.file) }

    /// The dataset's options can change while an upload is open.
    func reusableCount(with cidOptions: String?) -> Int {
        parts.prefix { $0.cidOptions == cidOptions }.count
    }
}

extension S3Call {
    /// Repeating a completion succeeds for as long as the object is the one that it created.
    func completeMultipartUpload() async throws -> Response {
        let target = try await writableBucket()
        let write = try ObjectWrite(request)
        return try await withDocument {
            try await complete(MultipartCompletion(head, document: $0), as: write, in: target)
        }
    }

    private func complete(
        _ completion: MultipartCompletion, as write: ObjectWrite, in target: DraftBucket
    ) async throws -> Response {
        let current = try await store.read(target.bucket) {
            try await $0.objects.object(at: request.key)
        }
        if let attributes = current?.attributes, attributes.uploadID == request.uploadID,
            attributes.etag == completion.etag
        {
            try await discardParts(of: target.dataset)
            return .xml(result(attributes))
        }
        let selected = try await select(completion, in: target)
        let sizes = selected.files.map { Int(clamping: $0.fileByteCount) }
        try write.checkKey(forContentOf: sizes.reduce(0, +))
        let importer = try await importer(for: target)
        let aligned = try importer.alignedCount(
            of: selected.files, reusableCount: selected.reusableCount(with: importer.cidOptions))
        let isLong =
            sizes.dropFirst(aligned).reduce(0, +) > Self.longWorkByteCount || sizes.count > 1000
        if isLong { try await write.check(in: importer.destination, of: store) }
        return try await respond(isLong: isLong) {
            var selected = selected
            if write.isDirectory {
                let changes = write.changes(setting: nil, selected.attributes, time: now)
                try await store.drafts.writer.write(DraftRequest(changes), to: importer.destination)
            } else if sizes.count == 1, try importer.isSmall(sizes[0]) {
                // A copy in memory needs no upload of its own, and joins a batch as a PUT does.
                _ = try await importer.importFile(byteCount: sizes[0]) { sink in
                    try await sink(readSinglePart(of: completion, in: target))
                } changes: { file, _ in
                    write.changes(setting: file, selected.attributes, time: now)
                }
            } else {
                _ = try await FileImporter.retryingLostHolders {
                    try await importer.concatenate(
                        selected.files,
                        reusableCount: selected.reusableCount(with: importer.cidOptions),
                        holders: selected.holders
                    ) { write.changes(setting: $0, selected.attributes, time: now) }
                } refresh: {
                    selected = try await select(completion, in: target)
                }
            }
            try await discardParts(of: target.dataset)
            return result(selected.attributes)
        }
    }

    private func select(_ completion: MultipartCompletion, in target: DraftBucket) async throws
        -> SelectedParts
    {
        try await readUpload(of: target) { try await SelectedParts(completion, of: $0, in: $1) }
    }

    /// Selects the part again, because it may have been replaced since.
    private func readSinglePart(of completion: MultipartCompletion, in target: DraftBucket)
        async throws -> ByteBuffer
    {
        try await readUpload(of: target) { upload, snapshot in
            let file = try await SelectedParts(completion, of: upload, in: snapshot).files[0]
            let source = FileSource(file: file, content: snapshot.content)
            var bytes = ByteBuffer()
            try await source.read(0..<source.byteCount) { bytes.writeImmutableBuffer($0) }
            return bytes
        }
    }

    private func result(_ attributes: ObjectAttributes) -> [UInt8] {
        XMLWriter.document("CompleteMultipartUploadResult") {
            $0.add("Location", objectURL)
            $0.add("Bucket", request.bucket)
            $0.add("Key", key: request.key)
            $0.add(etag: attributes.etag)
            $0.add(attributes.checksum, withType: true)
        }
    }
}
