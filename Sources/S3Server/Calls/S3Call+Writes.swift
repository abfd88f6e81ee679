import DatasetEditing
import EditService
import Hummingbird
import Pinset
import S3Protocol

extension S3Call {
    func putObject() async throws -> Response {
        let expected = try BodyDescription(head, chain: chain, byteLimit: S3Limits.bodyByteCount)
        var attributes = try ObjectAttributes(of: head)
        let dataset = try await writableDataset()
        let write = try ObjectWrite(request, in: dataset, store: store)
        let importer = try await importer(for: dataset)
        func changes(_ file: TreeEntry?, _ summary: BodySummary) -> DraftRequest.Changes {
            (attributes.etag, attributes.checksum) = (summary.etag, summary.checksum)
            return write.changes(setting: file, attributes, time: now)
        }
        var response = Response(status: .ok)
        let summary: BodySummary
        if write.isDirectory {
            summary = try await receive(expected) {
                try write.checkKey(forContentOf: $0.readableBytes)
            }
            try await store.drafts.writer.write(
                DraftRequest(changes(nil, summary)), to: importer.destination)
        } else {
            if expected.byteCount ?? .max > SmallFile.byteLimit {
                try await write.check(in: importer.destination)
            }
            let imported = try await importer.importFile(
                byteCount: expected.byteCount, content: { try await receive(expected, into: $0) },
                changes: changes)
            summary = imported.summary
            response[ObjectAttributes.cidHeader] = imported.file.cid.description
        }
        response.set(etag: summary.etag, checksum: summary.checksum)
        return response
    }

    func deleteObject() async throws -> Response {
        try await delete([request.key], if: Conditions(head), in: writableDataset())
        return Response(status: .noContent)
    }

    /// All keys are deleted by one write, so a failure of that write fails the request.
    func deleteObjects() async throws -> Response {
        let dataset = try await writableDataset()
        return try await withDocument { try await perform(Deletion(document: $0), in: dataset) }
    }

    private func perform(_ deletion: Deletion, in dataset: Dataset) async throws -> Response {
        let failures = deletion.objects.map { object -> S3Error? in
            do throws(S3Error) {
                try S3Request.checkVersion(object.version)
                return nil
            } catch {
                return error
            }
        }
        let keys = zip(deletion.objects, failures).filter { $1 == nil }.map(\.0.key)
        try await delete(keys, if: nil, in: dataset)
        return .xml("DeleteResult") { xml in
            for (object, failure) in zip(deletion.objects, failures)
            where failure != nil || !deletion.isQuiet {
                xml.group(failure == nil ? "Deleted" : "Error") {
                    $0.add("Key", key: object.key)
                    $0.add("VersionId", object.version)
                    $0.add("Code", failure?.code.rawValue)
                    $0.add("Message", failure?.message)
                }
            }
        }
    }

    func importer(for dataset: Dataset, draft: String? = nil) async throws -> FileImporter {
        let destination = try await store.destination(in: dataset, for: token)
        return FileImporter(
            store: store, destination: draft.map(destination.inInternalDraft) ?? destination,
            token: token)
    }

    private func delete(_ keys: [[UInt8]], if conditions: Conditions?, in dataset: Dataset)
        async throws
    {
        let time = now
        let plan = DraftRequest.Changes.planned { [store] view in
            try await store.withObjects(of: view, in: dataset) { objects in
                var changes: [PathChange] = []
                for key in keys {
                    if let conditions, !conditions.isEmpty {
                        let current = try await objects.object(at: key)
                        try conditions.checkWrite(over: current.map { ($0.etag, $0.modified) })
                    }
                    changes += try await objects.changes(deleting: key, time: time)
                }
                return changes
            }
        }
        var request = DraftRequest(plan)
        request.ignoresMissing = true
        var destination = try await store.destination(in: dataset, for: token).asRemoval
        // An owner who is over the quota must be able to free space.
        destination.quotaByteCount = nil
        try await store.drafts.writer.write(request, to: destination)
    }
}
