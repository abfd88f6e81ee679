/// What is known about an upload when an attempt has failed.
struct UploadSituation: Sendable {
    enum Source: CaseIterable, Sendable {
        /// Files and directories, of which only the missing blocks are sent.
        case files
        /// An archive or a CAR file, which can be sent again.
        case archive
        /// A root in another cluster.
        case mirror
        /// A pipe, a command's output, or any source with `--resume never`.
        case readOnce
    }

    /// The upload that has the stored shards.
    enum Upload: CaseIterable, Sendable {
        case notOpened, open, committed, aborted
    }

    var source: Source
    var upload: Upload
    /// Whether another upload could use the stored shards, even with other content.
    var canReuseShards = false
    /// Whether a rerun would find the upload.
    var isSaved = false
    /// Whether the client has chosen the base, and may therefore choose another.
    var hasDefaultBase = false
    var hasSeveralStreams = false
    /// Whether shards were stored for an earlier state of the source.
    var mayHaveUnusedShards = false
    /// Whether the command has further attempts.
    var mayRetry = true
}

/// What the client does after a failed attempt. Nothing else decides to abort stored shards (RFC 0046).
enum UploadStep: Equatable, Sendable {
    enum AbortReason: Sendable {
        /// No rerun could find the upload.
        case notSaved
        /// The same command can never commit it.
        case cannotCommit
        /// No upload of the source in its present state could use the shards.
        case cannotReuse
        /// Its shards hold the space that the command needs.
        case holdsSpace
    }

    /// Plans again, without any stored shards.
    case startOver
    /// Plans again, and continues with the stored shards.
    case continueUpload
    case continueWithOneStream
    case releaseUnusedShards
    case abortAndStartOver(AbortReason)
    case abortAndFail(AbortReason)
    /// Fails, and keeps the upload for a rerun.
    case leaveOpen
    /// Fails with nothing to keep.
    case fail

    static func next(after failure: FailureKind, in situation: UploadSituation) -> UploadStep {
        let retries = helpsToRetry(after: failure, in: situation)
        switch situation.upload {
        case .open: return next(withOpenUploadAfter: failure, in: situation, retries: retries)
        case .notOpened, .aborted:
            // An upload that an operator has aborted must stay aborted, unless a mirror has found it so.
            let isFinal =
                [.uploadEnded, .shardsLost].contains(failure) && situation.source != .mirror
            return retries && !isFinal ? .startOver : .fail
        case .committed:
            // The next attempt reports the result. Sending it again could undo a later write.
            if failure == .uploadEnded, retries { return .continueUpload }
            return failure == .outdated && retries ? .startOver : .fail
        }
    }

    private static func next(
        withOpenUploadAfter failure: FailureKind, in situation: UploadSituation, retries: Bool
    ) -> UploadStep {
        if let reason = abortReason(for: failure, in: situation) {
            return retries ? .abortAndStartOver(reason) : .abortAndFail(reason)
        }
        if retries { return .continueUpload }
        if failure == .noSpace, situation.source == .files, situation.canReuseShards {
            if situation.mayHaveUnusedShards { return .releaseUnusedShards }
            if situation.hasSeveralStreams { return .continueWithOneStream }
        }
        return situation.isSaved ? .leaveOpen : .abortAndFail(.notSaved)
    }

    private static func abortReason(for failure: FailureKind, in situation: UploadSituation)
        -> AbortReason?
    {
        switch failure {
        case .conflict: .cannotCommit
        case .blocked, .superseded: .holdsSpace
        case .sourceChanged, .sourceInvalid, .outdated:
            situation.canReuseShards ? nil : .cannotReuse
        // A mirror keeps its base and its parameters for as long as its upload is open.
        case .uploadEnded, .blockMissing, .baseRemoved, .datasetGone, .rejected:
            situation.source == .mirror ? .cannotCommit : nil
        case .coordinatorLost, .shardsLost, .noSpace, .interrupted: nil
        }
    }

    private static func helpsToRetry(after failure: FailureKind, in situation: UploadSituation)
        -> Bool
    {
        guard situation.mayRetry, situation.source != .readOnce else { return false }
        return switch failure {
        case .coordinatorLost, .shardsLost, .uploadEnded, .outdated, .blocked, .superseded: true
        case .sourceChanged: situation.source == .files
        case .blockMissing: situation.source != .archive || situation.canReuseShards
        case .baseRemoved: situation.source != .archive && situation.hasDefaultBase
        case .sourceInvalid, .datasetGone, .conflict, .noSpace, .rejected, .interrupted: false
        }
    }

    var aborts: Bool {
        switch self {
        case .abortAndStartOver, .abortAndFail: true
        default: false
        }
    }
}
