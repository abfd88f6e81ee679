import DatasetEditing
import EditService
import IngestAPI
import IngestServer
import Multiformats
import PeerRuntime
import Pinset
import S3Protocol
import ShardPlanner
import UploadService

/// Finds buckets, opens them for reading, and authorizes writes to them.
final class BucketStore: Sendable {
    private static let catchUpTimeout = Duration.seconds(4)
    /// A new bucket gets the default profile of `ingest-cli add`.
    private static let defaultCIDOptions = {
        var parameters = AddParameters()
        parameters.profile = .unixfsV1_2025
        return parameters.cidOptions
    }()

    let services: ListenerServices
    let digests = FileDigests()
    let md5Lanes = MD5Lanes()
    let openUploads = OpenUploadIndex()

    init(services: ListenerServices) {
        self.services = services
    }

    var maker: UploadMaker { services.maker }
    var driver: any ReplicatedState { maker.peer.driver }
    var drafts: DraftServices { maker.editor.drafts }

    /// Waits until this peer has applied all that any peer has acknowledged.
    ///
    /// A stale listing could make a sync tool delete files, so only a version or root, which
    /// cannot change, is served without the log.
    func catchUp() async throws {
        if maker.client != nil, await !driver.catchUp(within: Self.catchUpTimeout) {
            throw S3Error(
                .serviceUnavailable, "the cluster log is unreachable; retry, or use another server")
        }
    }

    func find(_ name: String, for token: TokenRecord?) async throws -> Bucket? {
        let lookUp: @Sendable (PinsetState) throws -> Bucket? = {
            try Bucket(named: name, for: token, in: $0)
        }
        do {
            try await catchUp()
        } catch let error as S3Error {
            switch try await driver.read(lookUp) {
            case .current, nil: throw error
            case let unchangeable: return unchangeable
            }
        }
        return try await driver.read(.committed, lookUp)
    }

    func bucket(_ name: String, for token: TokenRecord?) async throws -> Bucket {
        guard let bucket = try await find(name, for: token) else {
            throw S3Error(.noSuchBucket, "there is no bucket '\(name.prefix(255))'")
        }
        return bucket
    }

    /// A bucket that the token may write to.
    func writableBucket(_ name: String, for token: TokenRecord?) async throws -> DraftBucket {
        try await catchUp()
        // A write follows the bucket's creation in the log, so it need not wait for the disk here.
        var found = try await driver.read(.applied) { try Bucket(named: name, for: token, in: $0) }
        if found == nil { found = try await bucket(name, for: token) }
        guard case .current(let dataset, let draft) = found else {
            throw S3Error(
                .accessDenied, "the bucket '\(name)' is a fixed version, which is read-only")
        }
        try UploadMaker.checkRestriction(of: token, name: dataset.name)
        guard token?.mayChange(name: dataset.name, owner: dataset.owner) != false else {
            throw S3Error(.accessDenied, "the bucket '\(name)' belongs to another owner")
        }
        return DraftBucket(dataset: dataset, draft: draft)
    }

    /// The draft of a bucket, with its dataset's policy and CID options and the token's quota.
    ///
    /// - Parameter token: `nil` also for a job of the daemon.
    func destination(in bucket: DraftBucket, for token: TokenRecord?) async throws
        -> EditDestination
    {
        var edit = EditParameters(.commit, name: bucket.dataset.name)
        edit.draft = bucket.draft
        return try await maker.destination(
            for: edit, by: token, in: bucket.dataset, defaultCIDOptions: Self.defaultCIDOptions)
    }

    /// Reads one of a dataset's drafts as of this peer's state. `body` may be repeated.
    func read<Value>(
        draft name: String, of dataset: Dataset, _ body: (DraftSnapshot) async throws -> Value
    ) async throws -> Value {
        try await drafts.reader.read(
            DraftAddress(name, of: dataset), linearizable: false, body)
    }

    /// Reads a bucket. `body` may be repeated.
    func read<Value>(_ bucket: Bucket, _ body: (BucketView) async throws -> Value) async throws
        -> Value
    {
        switch bucket {
        case .current(let dataset, let draft):
            return try await read(draft: draft, of: dataset) { snapshot in
                let (holders, options) = try await origin(of: snapshot)
                return try await body(
                    BucketView(
                        objects: ObjectIndex(view: snapshot.view), content: snapshot.content,
                        holders: holders, cidOptions: options))
            }
        case .version(let claim, _):
            guard let record = try await driver.read({ $0.record(of: claim) }) else {
                throw S3Error(.noSuchBucket, "the version \(claim.reference) was removed")
            }
            return try await drafts.reader.attributes.read(claim) {
                try await body(view(of: record, $0, cidOptions: claim.version?.cidOptions))
            }
        case .root(let record):
            let attributes = PathRecord(time: record.pinnedAt.milliseconds)
            return try await body(view(of: record, attributes, cidOptions: nil))
        }
    }

    /// Converts any error, and logs those that an operator should see.
    func failure(_ error: any Error, requestID: String) -> S3Error {
        if let error = error as? S3Error { return error }
        let (code, message) = services.describe(error)
        if case .catalog(.datasetGone) = (error as? CommandRefused)?.refusal {
            return S3Error(.noSuchBucket, message)
        }
        if case .catalog(.nameOfOtherOwner) = (error as? CommandRefused)?.refusal {
            return S3Error(.bucketAlreadyExists, message)
        }
        let failure = S3Error(S3Error.Code(code), message)
        if [.internalError, .serviceUnavailable].contains(failure.code), code != .readOnly,
            !Task.isCancelled
        {
            maker.log.error(
                "request failed",
                metadata: [
                    "request": "\(requestID)", "status": "\(code.status)", "error": "\(message)",
                ])
        }
        return failure
    }

    private func origin(of snapshot: DraftSnapshot) async throws -> ([UploadID], String?) {
        try await driver.read(.committed) { state in
            let claim = snapshot.dataset.flatMap {
                state.version(.number(snapshot.position.version), of: $0.id, in: .pinnedOrRemoved)
            }
            let layout = claim.flatMap { state.record(of: $0) }?.upload
            return (
                [layout].compactMap(\.self) + (snapshot.draft?.writes.map(\.id) ?? []),
                claim == nil ? snapshot.draft?.cidOptions : claim?.version?.cidOptions
            )
        }
    }

    private func view(of record: RootRecord, _ attributes: any AttributeSource, cidOptions: String?)
        async throws -> BucketView
    {
        let content = try await services.reader.open(record.root)
        var view = DraftView(root: record.root, runs: [], reader: drafts.reader.tree(content))
        view.attributes = attributes
        return BucketView(
            objects: ObjectIndex(view: view), content: content, holders: [record.upload],
            cidOptions: cidOptions)
    }
}

extension S3Error.Code {
    /// Clients retry every status from 500 up, so a lasting condition must have a lower one.
    fileprivate init(_ code: ErrorCode) {
        switch code {
        case .unauthorized: self = .invalidAccessKeyID
        case .forbidden: self = .accessDenied
        case .quotaExceeded: self = .quotaExceeded
        case .bodyCut: self = .incompleteBody
        case .tooManyUploads, .tooManyRequests: self = .slowDown
        case .noSpace: self = .insufficientStorage
        case .upgradeRequired, .compressionUnavailable, .notImplemented:
            self = .notImplemented
        case .typeConflict, .badPath: self = .invalidArgument
        case .cidOptionsDiffer, .tooFewPeers: self = .invalidRequest
        // A lost block must not look like a missing key, and a lost race can be retried.
        case .blockNotFound, .pinNotFound, .uploadNotFound, .uploadGone, .baseBlockMissing,
            .conflict:
            self = .serviceUnavailable
        default:
            self =
                code.status == 503
                ? .serviceUnavailable : code.status < 500 ? .invalidRequest : .internalError
        }
    }
}

extension BucketStore {
    /// - Returns: `false` if the draft has been written to or removed meanwhile.
    func discardIfUnchanged(_ draft: Draft) async throws -> Bool {
        do {
            try await driver.perform(
                .catalog(.discardDraft(draft.id, ifSequence: draft.writes.last?.sequence)))
            return true
        } catch let refused as CommandRefused where refused.refusal == .catalog(.draftChanged) {
            return false
        }
    }
}
