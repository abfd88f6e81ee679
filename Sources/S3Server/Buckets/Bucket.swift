import Multiformats
import Pinset
import S3Protocol

/// What a bucket's name means to a caller.
enum Bucket: Sendable {
    /// The newest version with a draft over it.
    case current(Dataset, draft: String)
    case version(Claim, of: Dataset)
    case root(RootRecord)

    /// What clients are told. Signatures for any region are accepted.
    static let region = "us-east-1"

    /// A CID always means a root. Otherwise the caller's own dataset wins, and among the datasets of
    /// one owner, an exact name wins over `NAME--VERSION`, unless that version is locked. No owner
    /// can shadow another's version. `NAME_draft_JOB` is a draft only if it means nothing else.
    ///
    /// - Returns: `nil` if there is no such bucket, or the token may not see it.
    init?(named name: String, for token: TokenRecord?, in state: PinsetState) throws {
        if let cid = Self.root(named: name) {
            guard let record = state.root(cid, seenBy: token) else { return nil }
            self = .root(record)
            return
        }
        var meanings =
            try Self.dataset(named: name, for: token, in: state)
            .map { [Self.current($0, draft: DraftID.objects)] } ?? []
        func isOwn(_ bucket: Bucket) -> Bool { bucket.dataset?.owner == token?.owner }
        for reading in BucketName.versionReadings(of: name) {
            guard let selector = VersionSelector(reading.version) else { continue }
            let visible = state.datasets(named: reading.name).filter {
                token?.maySee(name: $0.name, owner: $0.owner) != false
            }
            let own = visible.filter { $0.owner == token?.owner }
            for dataset in own.isEmpty ? visible : own {
                guard let claim = state.version(selector, of: dataset.id) else { continue }
                meanings.append(.version(claim, of: dataset))
            }
        }
        // Any token can create a bucket, so one without versions does not compete with a version.
        if meanings.count > 1, case .current(let dataset, _) = meanings[0], !isOwn(meanings[0]),
            state.versionCount(of: dataset.id).live == 0,
            meanings.allSatisfy({ $0.dataset?.id == dataset.id || $0.owner != meanings[0].owner })
        {
            meanings.removeFirst()
        }
        guard let meaning = meanings.first(where: isOwn) ?? meanings.first else {
            guard let draft = try Self.draft(named: name, for: token, in: state) else { return nil }
            self = draft
            return
        }
        guard isOwn(meaning) || meanings.allSatisfy({ $0.owner == meaning.owner }) else {
            throw Self.ambiguity(of: name)
        }
        self = meanings.first { $0.owner == meaning.owner && $0.isLocked } ?? meaning
    }

    static func root(named name: String) -> CID? {
        // A name that is no CID means no root.
        try? CID(name)
    }

    var dataset: Dataset? {
        switch self {
        case .current(let dataset, _), .version(_, let dataset): dataset
        case .root: nil
        }
    }

    var owner: String { dataset?.owner ?? PinsetState.noOwner }

    private var isLocked: Bool {
        if case .version(let claim, _) = self { claim.lockedUntil != nil } else { false }
    }

    /// Like any draft, it exists from its first write to its commit, but its bucket always does.
    private static func draft(named name: String, for token: TokenRecord?, in state: PinsetState)
        throws -> Bucket?
    {
        for reading in BucketName.draftReadings(of: name) {
            guard let dataset = try dataset(named: reading.name, for: token, in: state),
                !DraftID(dataset: dataset.id, name: reading.draft).isInternal
            else { continue }
            return .current(dataset, draft: reading.draft)
        }
        return nil
    }

    private static func dataset(named name: String, for token: TokenRecord?, in state: PinsetState)
        throws -> Dataset?
    {
        do throws(ReferenceError) {
            let dataset = try state.resolveDataset(name, for: token)
            return dataset.isRemoved ? nil : dataset
        } catch {
            guard case .severalOwners = error else { return nil }
            // A removed dataset is no bucket, so it does not compete with its name's next owner.
            let buckets = state.datasets(named: name).filter {
                !$0.isRemoved && token?.maySee(name: name, owner: $0.owner) != false
            }
            guard buckets.count <= 1 else { throw ambiguity(of: name) }
            return buckets.first
        }
    }

    /// The holder of a presigned link may read the message, so it names no owner.
    private static func ambiguity(of name: String) -> S3Error {
        S3Error(
            .invalidRequest,
            "the name '\(name)' has several owners; use one owner's token, or a root's CID as the "
                + "bucket")
    }
}

/// A bucket that takes writes.
struct DraftBucket: Sendable {
    let dataset: Dataset
    let draft: String

    var bucket: Bucket { .current(dataset, draft: draft) }
}
