/// What is known about an upload when an attempt has failed.
struct UploadSituation: Sendable {
    enum Source: CaseIterable, Sendable {
        /// Files and directories, which may change while they are read.
        case files
        /// A tar, zip or CAR file.
        case archive
        /// A root in another cluster.
        case mirror
        /// A pipe or a command's output, which can be read only once.
        case pipe
    }

    /// The upload that has the stored shards.
    enum Upload: CaseIterable, Sendable {
        case notOpened, open, committed, aborted
    }

    var source: Source
    var upload: Upload
    /// Whether a rerun would find the upload.
    var isSaved = false
    /// Whether a pipe has been read to its end, so that only its commit remains.
    var hasPlan = false
    /// Whether the client has chosen the base, and may therefore choose another.
    var hasDefaultBase = false
    /// Whether an attempt has already listed the stored blocks again, because one was missing.
    var hasListedAgain = false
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
        /// Its shards hold the space that the command needs.
        case holdsSpace
    }

    /// Plans again, without any stored shards.
    case startOver
    /// Plans again, and continues with the stored shards.
    case continueUpload
    case continueWithOneStream
    case releaseUnusedShards
    case abortAndFail(AbortReason)
    /// Fails, and keeps the upload for a rerun.
    case leaveOpen
    /// Fails with nothing to keep.
    case fail

    static func next(after failure: FailureKind, in situation: UploadSituation) -> UploadStep {
        let retries = helpsToRetry(after: failure, in: situation)
        switch situation.upload {
        case .open:
            return retries ? .continueUpload : next(withOpenUploadAfter: failure, in: situation)
        case .notOpened, .aborted:
            // An upload that an operator has aborted must stay aborted.
            let isFinal =
                [.uploadEnded, .shardsLost].contains(failure) || situation.source == .pipe
            return retries && !isFinal ? .startOver : .fail
        case .committed:
            // The next attempt reports the result. Sending it again could undo a later write.
            return failure == .uploadEnded && retries ? .continueUpload : .fail
        }
    }

    private static func next(
        withOpenUploadAfter failure: FailureKind, in situation: UploadSituation
    ) -> UploadStep {
        switch failure {
        case .conflict, .sourceGone: return .abortAndFail(.cannotCommit)
        case .superseded: return .abortAndFail(.holdsSpace)
        case .noSpace where situation.source != .pipe && situation.mayRetry:
            if situation.mayHaveUnusedShards { return .releaseUnusedShards }
            if situation.hasSeveralStreams { return .continueWithOneStream }
        default: break
        }
        return situation.isSaved ? .leaveOpen : .abortAndFail(.notSaved)
    }

    private static func helpsToRetry(after failure: FailureKind, in situation: UploadSituation)
        -> Bool
    {
        guard situation.mayRetry, situation.source != .pipe || situation.hasPlan else {
            return false
        }
        return switch failure {
        case .coordinatorLost, .uploadEnded: true
        case .shardsLost: situation.source != .pipe
        case .sourceChanged: situation.source == .files
        // A CAR may lack the block itself.
        case .blockMissing: situation.source == .files || !situation.hasListedAgain
        case .baseRemoved: situation.source != .pipe && situation.hasDefaultBase
        case .sourceGone, .datasetGone, .conflict, .noSpace, .superseded, .rejected, .interrupted:
            false
        }
    }

    var aborts: Bool { if case .abortAndFail = self { true } else { false } }
}
