import DatasetEditing
import EditService
import Hummingbird
import IngestAPI
import PathAttributes
import Pinset
import S3Protocol

extension S3Call {
    /// The entry of a dataset's metadata that has the tags of its bucket.
    static let bucketTagsKey = "s3-tags"

    func getObjectTagging() async throws -> Response {
        .xml(try await object().attributes.tags.document)
    }

    /// `PutObjectTagging` and `DeleteObjectTagging`. The object keeps its CID, ETag and time.
    func setObjectTags() async throws -> Response {
        let target = try await writableBucket()
        let tags = try await receiveTags(limit: S3Limits.objectTagCount)
        let object = try await store.read(target.bucket) { try await $0.object(at: request.key) }
        let done = Response(status: request.operation == .putObjectTagging ? .ok : .noContent)
        guard object.attributes.tags != tags
        else { return done }
        let changes = amendment(of: object) { record, _ in
            record.attributes[attribute: .tags] = tags.stored
        }
        let destination = try await importer(for: target).destination
        try await store.drafts.writer.write(DraftRequest(changes), to: destination)
        return done
    }

    func getBucketTagging() async throws -> Response {
        guard let stored = try await bucket().dataset?.policy.metadata[Self.bucketTagsKey] else {
            throw S3Error(.noSuchTagSet, "the bucket has no tags")
        }
        return .xml(try TagSet(query: stored, limit: .max).document)
    }

    /// `PutBucketTagging` and `DeleteBucketTagging`.
    func setBucketTags() async throws -> Response {
        let dataset = try await writableDataset()
        try await setTags(receiveTags(limit: S3Limits.bucketTagCount), of: dataset)
        return Response(status: .noContent)
    }

    func setTags(_ tags: TagSet, of dataset: Dataset) async throws {
        try await store.services.setMetadata(
            Self.bucketTagsKey, to: tags.stored, of: dataset, by: token)
    }

    private func receiveTags(limit: Int) async throws -> TagSet {
        guard head.method == "PUT" else { return TagSet() }
        return try await withDocument { try TagSet(document: $0, limit: limit) }
    }

    /// Reads the object again within the write, so that it cannot undo a concurrent one.
    func amendment(
        of object: StoredObject,
        _ change: @escaping @Sendable (inout PathRecord, DraftView) async throws -> Void
    ) -> DraftRequest.Changes {
        .planned { [key = request.key] view in
            let current = try await ObjectIndex(view: view).object(at: key)
            guard let current, current.file?.cid == object.file?.cid else {
                throw Self.objectChanged
            }
            let path = try EditPath.of(key: key).path
            guard let entry = try await view.entry(at: path) else { throw Self.objectChanged }
            // The record also has what S3 does not show, such as the stamp of an import.
            var record = try await view.record(of: entry)
            try await change(&record, view)
            if current.file == nil {
                // A directory is an object only while it has attributes.
                var marker = ObjectAttributes()
                marker.etag = current.etag
                record.attributes.merge(marker.stored) { own, _ in own }
            }
            let action = PathChange.Action.amend(current.file?.cid)
            return [PathChange(path, action, time: record.time, attributes: record.attributes)]
        }
    }
}
