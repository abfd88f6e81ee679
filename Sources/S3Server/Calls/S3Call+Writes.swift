import DatasetEditing
import EditService
import Hummingbird
import NIOCore
import Pinset
import S3Protocol
import Synchronization

extension S3Call {
    func putObject() async throws -> Response {
        let expected = try BodyDescription(head, chain: chain, byteLimit: S3Limits.bodyByteCount)
        return try await storeObject(expected, from: readBody).response
    }

    func postObject(_ upload: FormUpload) async throws -> Response {
        let allowed = try upload.form.checkPolicy(bucket: request.bucket, now: .now)
        var expected = try BodyDescription(head, chain: nil, byteLimit: S3Limits.bodyByteCount)
        expected.byteBound = upload.byteBound.map { min($0, allowed.upperBound) }
        var (response, etag) = try await storeObject(expected) {
            try await upload.readFile(ofSizeIn: allowed, into: $0)
        }
        let redirect = upload.form.redirect(for: request, etag: etag)
        response.status = redirect == nil ? .init(code: upload.form.successStatus) : .seeOther
        response.headers[.location] = redirect ?? objectURL
        if response.status == .created {
            let document = XMLWriter.document("PostResponse") {
                $0.add("Location", objectURL)
                $0.add("Bucket", request.bucket)
                $0.add("Key", key: request.key)
                $0.add(etag: etag)
            }
            response.headers[.contentType] = "application/xml"
            response.body = ResponseBody(byteBuffer: ByteBuffer(bytes: document))
        }
        return response
    }

    private func storeObject(_ expected: BodyDescription, from source: @escaping Source)
        async throws
        -> (response: Response, etag: String)
    {
        var attributes = try ObjectAttributes(of: head)
        let target = try await writableBucket()
        let write = try ObjectWrite(request)
        let importer = try await importer(for: target)
        func changes(_ file: TreeEntry?, _ summary: BodySummary) -> DraftRequest.Changes {
            (attributes.etag, attributes.checksum) = (summary.etag, summary.checksum)
            return write.changes(setting: file, attributes, time: now)
        }
        var response = Response(status: .ok)
        let summary: BodySummary
        if write.isDirectory {
            summary = try await receive(expected, from: source) {
                try write.checkKey(forContentOf: $0.readableBytes)
            }
            try await store.drafts.writer.write(
                DraftRequest(changes(nil, summary)), to: importer.destination)
        } else if let byteCount = expected.byteBound, try importer.isSmall(byteCount) {
            summary = try await importer.withSmallBody(byteCount: byteCount) {
                try await receive(expected, from: source, into: $0)
            } use: { bytes, summary in
                (attributes.etag, attributes.checksum) = (summary.etag, summary.checksum)
                response[ObjectAttributes.cidHeader] = try await WriteForwarder(store: store).put(
                    &bytes, as: write, attributes, time: now, with: importer)
                return summary
            }
        } else {
            if expected.byteBound ?? .max > SmallFile.byteLimit {
                try await write.check(in: importer.destination, of: store)
            }
            let imported = try await importer.importFile(
                byteCount: expected.byteBound,
                content: { try await receive(expected, from: source, into: $0) },
                changes: changes)
            summary = imported.summary
            response[ObjectAttributes.cidHeader] = imported.file.cid.description
        }
        response.set(etag: summary.etag, checksum: summary.checksum)
        return (response, summary.etag)
    }

    func deleteObject() async throws -> Response {
        let object = Deletion.Target(request)
        if let failure = try await delete([object], in: writableBucket())[0] { throw failure }
        return Response(status: .noContent)
    }

    /// All keys are deleted by one write, so a failure of that write fails the request.
    func deleteObjects() async throws -> Response {
        let target = try await writableBucket()
        return try await withDocument { try await perform(Deletion(document: $0), in: target) }
    }

    private func perform(_ deletion: Deletion, in target: DraftBucket) async throws -> Response {
        let failures = try await delete(deletion.objects, in: target)
        for (object, failure) in zip(deletion.objects, failures) where failure == nil {
            store.services.logWrite("s3:DeleteObjects " + request.path(of: object.key), id: id)
        }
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

    func importer(for target: DraftBucket, draft: String? = nil) async throws -> FileImporter {
        let destination = try await store.destination(in: target, for: token)
        return FileImporter(
            store: store, destination: draft.map(destination.inInternalDraft) ?? destination,
            token: token)
    }

    /// - Returns: For each object, why it was not deleted.
    private func delete(_ targets: [Deletion.Target], in target: DraftBucket) async throws
        -> [S3Error?]
    {
        let time = now
        // The writer's task runs the plan, possibly several times. Its last run is the stored one.
        let outcome = Mutex<[S3Error?]>(targets.map { _ in nil })
        let plan = DraftRequest.Changes.planned { view in
            let objects = ObjectIndex(view: view)
            var (changes, failures): ([PathChange], [S3Error?]) = ([], [])
            for target in targets {
                let current =
                    target.conditions.isEmpty ? nil : try await objects.object(at: target.key)
                let failure = target.failure(over: current.map { ($0.etag, $0.modified) })
                failures.append(failure)
                guard failure == nil else { continue }
                changes += try await objects.changes(deleting: target.key, time: time)
            }
            outcome.withLock { [failures] in $0 = failures }
            return changes
        }
        var request = DraftRequest(plan)
        request.ignoresMissing = true
        let destination = try await store.destination(in: target, for: token).asRemoval
        try await store.drafts.writer.write(request, to: destination)
        return outcome.withLock { $0 }
    }
}
