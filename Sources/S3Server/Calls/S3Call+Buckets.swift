import EditService
import Hummingbird
import IngestAPI
import PeerRuntime
import Pinset
import S3Protocol

extension S3Call {
    /// The datasets whose names are valid bucket names, and mean exactly them to the caller.
    func listBuckets() async throws -> Response {
        try await store.catchUp()
        let (prefix, after) = (head.parameter("prefix"), head.parameter("continuation-token"))
        let limit = max(1, try head.number("max-buckets") ?? .max)
        // Bucket names are ASCII, where names and their bytes have the same order.
        let ascii = { (bytes: [UInt8]?) in Array((bytes ?? []).prefix { $0 < 0x80 }).lossyText }
        let (start, cursor) = (ascii(prefix), DatasetCursor(name: ascii(after), owner: ""))
        let found = try await store.driver.read { [token] state in
            state.datasets(withPrefix: start, after: cursor, limit: min(limit, .max - 1) + 1) {
                dataset in
                let name = dataset.name.utf8
                // An ambiguous name is no bucket.
                return !dataset.isRemoved && name.starts(with: prefix ?? [])
                    && (after ?? []).lexicographicallyPrecedes(name)
                    && BucketName.isValid(dataset.name)
                    && (try? Bucket(named: dataset.name, for: token, in: state))?.dataset?.id
                        == dataset.id
            }
        }
        return .xml("ListAllMyBucketsResult") { xml in
            xml.add(owner: token?.owner ?? PinsetState.noOwner)
            xml.group("Buckets") { xml in
                for dataset in found.prefix(limit) {
                    xml.group("Bucket") {
                        $0.add("Name", dataset.name)
                        let created = WallTime(
                            milliseconds: dataset.createdAt.millisecondsSinceEpoch)
                        $0.add("CreationDate", created.documentText)
                    }
                }
            }
            xml.add("Prefix", key: prefix)
            if found.count > limit { xml.add("ContinuationToken", found[limit - 1].name) }
        }
    }

    /// Succeeds for a bucket that the caller's owner already has, as in Amazon's default region.
    func createBucket() async throws -> Response {
        let name = request.bucket
        let existing = try await store.find(name, for: token)
        let document = try await receiveDocument()
        var tags = TagSet()
        if !document.isEmpty {
            let root = try XMLTree(parsing: document, root: "CreateBucketConfiguration")
            if let other = root.children.first(where: {
                !["LocationConstraint", "Tags"].contains($0.name)
            }) {
                throw S3Error(
                    .notImplemented, "'\(other.name.prefix(40))' is not supported in CreateBucket")
            }
            if let list = root.children(named: "Tags").first {
                tags = try TagSet(in: list, limit: S3Limits.bucketTagCount)
            }
        }
        switch existing {
        // Tools create a bucket before they write to it.
        case .current(_, let draft) where draft != DraftID.objects:
            guard Draft.isValidName(draft) else {
                throw S3Error(
                    .invalidBucketName,
                    "'\(draft)' is not a valid name for a job's draft; use letters, digits, '.', '_' "
                        + "and '-' but not only digits, as in '\(name.dropLast(draft.count))job-4711'"
                )
            }
            _ = try await writableBucket()
            tags = TagSet()
        case .current(let dataset, _) where token?.onlyReads(name: dataset.name) == true:
            throw S3Error(.accessDenied, "the token can only read the bucket '\(name)'")
        // An admin could write to another owner's bucket, but must not take it for a new one.
        case .current(let dataset, _)
        where token?.mayChange(name: name, owner: dataset.owner) != false
            && (token == nil || dataset.owner == nil || dataset.owner == token?.owner):
            break
        case .some:
            throw S3Error(
                .bucketAlreadyExists, "'\(name)' is another owner's bucket, a version or a root")
        case nil:
            if let reading = BucketName.draftReadings(of: name).first {
                throw S3Error(
                    .noSuchBucket,
                    "a draft needs its dataset; create the bucket '\(reading.name.prefix(255))'")
            }
            guard BucketName.isValid(name), Bucket.root(named: name) == nil else {
                throw S3Error(
                    .invalidBucketName,
                    "a bucket name has 3 to 63 lower-case letters, digits, dots and hyphens, "
                        + "and is not a CID")
            }
            guard token?.admits(name: name) != false else {
                throw S3Error(.accessDenied, "the token is restricted to other datasets")
            }
            try await store.maker.checkRoom()
            try await store.maker.names.perform(
                .catalog(.createDataset(name: name, owner: token?.owner)), with: store.driver)
            // An empty dataset has no root record.
            await store.maker.peer.facts.record()
        }
        if !tags.tags.isEmpty || existing == nil {
            // A dataset that has only removed versions keeps its policy.
            let dataset = try await writableDataset()
            if tags.stored != dataset.policy.metadata[Self.bucketTagsKey] {
                try await setTags(tags, of: dataset)
            }
        }
        var response = Response(status: .ok)
        response["location"] = "/" + URIText.encode(name.utf8, keepingSlashes: false)
        return response
    }

    /// Removes a dataset that has no objects and no versions, with its open multipart uploads.
    func deleteBucket() async throws -> Response {
        let dataset = try await writableDataset()
        try await store.maker.checkRoom()
        let notEmpty = S3Error(.bucketNotEmpty, "the bucket has objects; delete them first")
        let draft = try await store.read(draft: AttributeStore.objectDraft, of: dataset) {
            snapshot in
            let page = try await snapshot.view.list(prefix: [], delimiter: [], after: [], limit: 1)
            guard page.items.isEmpty else { throw notEmpty }
            return snapshot.draft
        }
        let hasHistory = try await store.driver.read { state in
            state.versionCount(of: dataset.id) != (0, 0)
                || state.userDrafts(of: dataset.id).contains { $0.id != draft?.id }
        }
        guard !hasHistory else {
            throw S3Error(
                .bucketNotEmpty,
                "the dataset has versions or other drafts; remove it with `ingest-cli dataset rm`")
        }
        guard
            !dataset.hasHistory
                || token?.mayRemove(name: dataset.name, owner: dataset.owner) != false
        else {
            throw S3Error(
                .accessDenied,
                "deleting the bucket would reset its version numbers, retention rules and lock "
                    + "policy; use a token with the manage scope")
        }
        if let draft, try await !store.discardIfUnchanged(draft) { throw notEmpty }
        // A version that was added since the check gets the usual undo window.
        let end = LogTime(millisecondsSinceEpoch: UInt64(now) + 24 * 3_600_000)
        do {
            try await store.driver.perform(.catalog(.removeDataset(dataset.id, until: end)))
        } catch let refused as CommandRefused where refused.refusal == .catalog(.claimChanged) {
            // The dataset has gone with its draft.
        } catch let refused as CommandRefused {
            guard case .catalog(.hasDraft) = refused.refusal else { throw refused }
            throw notEmpty
        }
        await store.maker.peer.facts.record()
        return Response(status: .noContent)
    }

    /// For the calls that change the dataset itself.
    func writableDataset() async throws -> Dataset {
        let target = try await writableBucket()
        guard
            target.dataset.name == request.bucket
                || BucketName.draftReadings(of: request.bucket).isEmpty
        else {
            throw S3Error(
                .invalidRequest,
                "the bucket is a draft; address its dataset, or use `ingest-cli draft discard`")
        }
        return target.dataset
    }

    /// The empty documents mean the default region, and that objects have no versions.
    func describeBucket() async throws -> Response {
        _ = try await bucket()
        var response: Response =
            switch request.operation {
            case .getBucketLocation: .xml("LocationConstraint") { _ in }
            case .getBucketVersioning: .xml("VersioningConfiguration") { _ in }
            default: Response(status: .ok)
            }
        response["x-amz-bucket-region"] = Bucket.region
        return response
    }

    func listObjects() async throws -> Response {
        let query = try ListingQuery(request)
        let bucket = try await bucket()
        let listing = try await store.read(bucket) { try await $0.objects.list(query) }
        return .xml(listing.document(for: request, query, owner: bucket.owner))
    }
}
