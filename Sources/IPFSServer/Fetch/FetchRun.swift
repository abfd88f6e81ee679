import AsyncSupport
import ImportPipeline
import IngestAPI
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage
import UploadService

/// Takes one job to its end. The state and the upload's journal say where it stands.
struct FetchRun: Sendable {
    let job: FetchJob
    let uploads: OpenUploads
    let maker: UploadMaker
    let gateways: [any Gateway]
    let timeout: Duration
    let progress = FetchProgress()

    private var driver: any ReplicatedState { maker.peer.driver }

    /// Retries until the root is pinned or the upload has been aborted.
    ///
    /// - Returns: The failure, if any.
    /// - Throws: Only on cancellation, which leaves the upload resumable.
    func complete() async throws -> FetchError? {
        var (mostBlocks, deadline) = (-1, ContinuousClock.now)
        var failure: FetchError?
        try await Backoff(first: .seconds(1), limit: .seconds(30)).wait {
            do {
                try await attempt()
                return true
            } catch {
                try Task.checkCancellation()
                let message = "\(error)"
                let blocks = progress.value.withLock { value in
                    value.retrying = message
                    return value.blockCount
                }
                if blocks > mostBlocks { (mostBlocks, deadline) = (blocks, .now + timeout) }
                // If the abort fails, the next attempt meets its cause and reports it.
                guard try await isFinal(error, isOverdue: ContinuousClock.now >= deadline),
                    (try? await abort(reason: message)) == true
                else { return false }
                failure = FetchError(Self.code(of: error), message)
                return true
            }
        }
        return failure
    }

    /// Releases everything that the job has stored.
    ///
    /// - Returns: `false` if the root has been pinned.
    func abort(reason: String) async throws -> Bool {
        if job.isClaimed { return false }
        try await maker.checkLog()
        if try await !maker.discardIfWaiting(job.id, reason: reason),
            try await maker.record(of: job.id)?.isOpen == true
        {
            try await uploads.using(job.id) { @Sendable in try await $0.abort(reason: reason) }
        }
        return try await maker.record(of: job.id)?.ending != .committed
    }

    private func attempt() async throws {
        try await maker.checkLog()
        switch try await maker.record(of: job.id)?.phase {
        case nil where job.isClaimed: break
        case nil:
            try await open()
            try await transfer()
        case .open: try await transfer()
        case .aborted(let reason, _): throw FetchError(.uploadGone, reason)
        case .committed, .completed: break
        }
        try await maker.peer.recorder.record(job.root)
        try await removeReplacedPins()
    }

    private func open() async throws {
        try await maker.checkRoom()
        var parameters = AddParameters()
        (parameters.format, parameters.pin, parameters.base) = (.car, job.pin, job.base)
        if job.base == nil { parameters.base = try await containingRoot()?.description }
        // An earlier process may have exited between creating the journal and opening the upload.
        try await maker.forget(job.id)
        var opening = UploadOpening(
            query: QueryString.encode(parameters.queryItems), filename: "", openedAt: job.created)
        (opening.author, opening.isLocalJob) = (job.author, true)
        opening.attributeSource = job.attributeSource?.rawValue
        // A cancelled proposal could open the upload after `abort` has found nothing to do.
        _ = try await Task { [opening] in try await uploads.open(opening, as: job.id) }.value
    }

    /// A pin that holds the job's root and that the requester may use as a base.
    private func containingRoot() async throws -> CID? {
        // Without a base, the blocks are read one by one, which reports any failure.
        let found = (try? await maker.bases.reader.pinnedRoots(containing: job.root)) ?? []
        let token = try await maker.owners.token(
            author: job.author, owner: job.owner, name: job.pin.name)
        return try await driver.read { state -> CID? in
            ([job.root] + found).compactMap { state.root($0, seenBy: token) }.first?.root
        }
    }

    private func transfer() async throws {
        try await uploads.using(job.id) { @Sendable upload in
            let offset = try await upload.progress(endsAtLength: false).progress.offset
            let archive = try await resumeArchive(at: offset)
            let pieces = AsyncThrowingStream<ByteBuffer, any Error>(unfolding: {
                try await archive.next()
            })
            let sender = UploadResource.Sender(
                admit: { nil }, accept: {}, wasWhole: { true }, acknowledged: { _ in },
                interrupt: { archive.interrupt() })
            do {
                _ = try await upload.append(
                    UploadBody(pieces, isCompressed: false) { _ in }, at: offset, byteCount: nil,
                    length: nil, isLast: true, endsAtLength: false, wantedRoot: job.root,
                    from: sender)
            } catch let error as UploadInterrupted {
                throw archive.failure ?? error
            }
        }
    }

    private func resumeArchive(at offset: Int) async throws -> FetchedArchive {
        let storage = maker.peer.storage
        var base: BaseSubtrees?
        if let selection = try await maker.opening(of: job.id).base, selection.isComplete {
            base = try await BaseSubtrees(
                maker.bases.load(selection, heldBy: job.id), scratch: storage.scratch)
        }
        let walk = FetchWalk(root: job.root, scratch: storage.scratch, base: base)
        let local = job.canRead ? maker.bases.reader : nil
        let sources = FetchSources(gateways, local: local, timeout: timeout) { message in
            progress.value.withLock { $0.retrying = message }
        }
        let archive = FetchedArchive(
            root: job.root, offset: offset, walk: walk, sources: sources, progress: progress)
        let journal = try await storage.workers.run {
            try UploadJournal.open(storage.journals.path(of: job.id))
        }
        while let records = try await storage.workers.run({ try journal.next()?.records }) {
            for record in try ArchiveRecord.decodeAll(records) { try await archive.replay(record) }
        }
        return archive
    }

    /// A version that has been tagged or locked since the request stays.
    private func removeReplacedPins() async throws {
        guard !job.replaces.isEmpty else { return }
        let pins = try await driver.read { state -> [PinReference] in
            let new = PinReference(root: job.root, name: job.pin.name, owner: job.owner)
            let kept = state.claims(of: new)
            guard !kept.isEmpty else { return [] }
            return job.replaces.filter { pin in
                !state.claims(of: pin).contains {
                    $0.isTagged || $0.lockedUntil != nil || kept.contains($0)
                }
            }
        }
        try await maker.removeRestorably(pins)
    }

    // MARK: Failures

    private func isFinal(_ error: any Error, isOverdue: Bool) async throws -> Bool {
        if error is FetchError || Resumability.isPermanent(error) { return true }
        let code = Self.code(of: error)
        // These pause all uploads, and end without the requester's help.
        if case UploadServiceError.logUnreachable = error { return false }
        if error is LogError || code == .readOnly || code == .tooManyUploads { return false }
        guard code.status < 500 || code == .noSpace else { return isOverdue }
        // While a peer or disk is down, its capacity and its replicas are missing only temporarily.
        let areAllUp = try await driver.read { state in
            state.holders.allSatisfy { $0.status == .up }
        }
        return areAllUp || isOverdue
    }

    private static func code(of error: any Error) -> ErrorCode {
        if let coded = error as? any CodedError { return coded.errorCode }
        switch (error as? CommandRefused)?.refusal {
        case .noSpace, .tooLittleRoom, .weakerPlacement: return .noSpace
        case .tooFewHosts, .tooFewDisks: return .tooFewPeers
        case .tooFewReceipts, .tooFewCopies: return .unavailable
        case .catalog(.versionConflict): return .versionConflict
        case .some: return .conflict
        case nil: return Resumability.isPermanent(error) ? .badCAR : .unavailable
        }
    }
}
