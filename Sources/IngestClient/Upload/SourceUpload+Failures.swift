import FileImport
import IngestAPI

/// What the attempts of one upload have met so far.
struct AttemptHistory: Sendable {
    /// How often an upload is planned again. A lost coordinator does not count.
    static let retryLimit = 6

    var retryCount = 0
    var hasBaseChanged = false
    var mayHaveUnusedShards = false
    /// The streams that were open when the last attempt failed.
    var failedStreamCount = 0
    var sentByteCount = 0
    /// The successors of these uploads are admitted as new ones.
    var uploadsWithOldTerms: Set<String> = []
}

/// Carries out what `UploadStep` decides.
extension SourceUpload {
    /// - Returns: The step that the next attempt begins with.
    /// - Throws: The error to report, if there is no further attempt.
    mutating func handle(_ error: any Error) async throws -> UploadStep {
        // The client has verified every block, so the service's advice about a CAR does not apply.
        let isCorrupted = (error as? ClientError)?.cause.contains("archive does not match its CID")
        let error = isCorrupted == true ? VerificationError.corruptedInTransit : error
        let failure = FailureKind(error)
        let (upload, abortError) = await examineUpload(after: failure)
        let step = UploadStep.next(after: failure, in: situation(upload))
        if step.aborts, let id = current.id { await abort(id) }
        switch step {
        case .fail, .abortAndFail:
            current.forget()
            throw failure == .uploadEnded ? abortError ?? error : error
        case .leaveOpen:
            guard let id = current.id else { preconditionFailure("no upload is open") }
            if failure == .noSpace { noteRefusal(of: id) }
            throw UploadInterruption.stillOpen(upload: id, cause: error)
        default:
            if let text = notice(of: step, after: failure, error) { context.notify(text) }
            learn(from: failure, error)
            return step
        }
    }

    mutating func prepare(for step: UploadStep) async throws {
        predecessor = nil
        switch step {
        case .continueUpload: try await findPredecessor()
        case .continueWithOneStream:
            context.streamCount = 1
            try await findPredecessor()
        case .releaseUnusedShards: try await releaseUnusedShards()
        case .startOver, .abortAndFail, .leaveOpen, .fail:
            current.forget()
            history.mayHaveUnusedShards = false
        }
    }

    /// If the service cannot be reached, the upload expires with its lease.
    func abort(_ upload: String) async {
        // Unstructured, so that it also runs after an interrupt.
        await Task { [client] in try? await client.abortUpload(upload) }.value
    }

    /// - Returns: Also the reason, if the upload was aborted.
    private func examineUpload(after failure: FailureKind) async -> (
        UploadSituation.Upload, ClientError?
    ) {
        guard let id = current.id else { return (.notOpened, nil) }
        guard failure.mayHaveEndedUpload else { return (.open, nil) }
        do {
            guard let status = try await context.retrying({ try await client.controlledUpload(id) })
            else { return (.aborted, nil) }
            if status.state == .open || status.isStranded { return (.open, nil) }
            return (
                status.state == .committed ? .committed : .aborted,
                status.error.map(ClientError.refused)
            )
        } catch {
            // The first failure is the one to report, and keeping the upload loses nothing.
            return (.open, nil)
        }
    }

    private func situation(_ upload: UploadSituation.Upload) -> UploadSituation {
        var situation = UploadSituation(source: source.kind, upload: upload)
        situation.isSaved = current.state != nil
        situation.hasPlan = keptPlan != nil
        situation.hasDefaultBase = context.base == .newestVersion
        situation.hasListedAgain = history.hasBaseChanged
        situation.hasSeveralStreams = history.failedStreamCount > 1
        situation.mayHaveUnusedShards = history.mayHaveUnusedShards && current.hasOtherWriters
        situation.mayRetry = context.isResumable && history.retryCount < AttemptHistory.retryLimit
        return situation
    }

    /// Keeps the next attempt from meeting the same failure.
    private mutating func learn(from failure: FailureKind, _ error: any Error) {
        history.failedStreamCount = 0
        if failure != .coordinatorLost { history.retryCount += 1 }
        switch failure {
        case .sourceChanged:
            source.noteChange(error as? FileChanged)
            history.mayHaveUnusedShards = true
        case .blockMissing, .baseRemoved:
            // A continued upload may have lost one of its inherited shards instead.
            if history.hasBaseChanged, !current.hasOtherWriters { context.base = .disabled }
            history.hasBaseChanged = true
        default: break
        }
    }

    private func notice(of step: UploadStep, after failure: FailureKind, _ error: any Error)
        -> String?
    {
        let continues = step == .continueUpload
        switch failure {
        case .sourceChanged:
            let what = (error as? FileChanged).map { "\($0.path) changed" }
            let verb = continues ? "reading the source again" : "starting over"
            return "\(verb) because the source changed: \(what ?? "")"
        case .blockMissing, .baseRemoved:
            let verb =
                continues
                ? "listing the stored blocks again" : "starting over because the base changed"
            return "\(verb): \((error as? ClientError)?.cause ?? "")"
        case .shardsLost: return "disks have failed during the upload; sending their shards again"
        case .noSpace where step == .releaseUnusedShards:
            return "space or quota is short; looking for stored shards that are no longer needed"
        case .noSpace: return "space or quota is short; continuing with one stream"
        default: return nil
        }
    }
}

extension ServiceClient {
    /// `nil` also if the token may see the upload but not continue it, which only a renewal reveals.
    fileprivate func controlledUpload(_ id: String) async throws -> UploadStatus? {
        do {
            return try await renewLease(of: id).status
        } catch let error as ClientError where error.errorCode == .uploadNotFound {
            return nil
        }
    }
}
