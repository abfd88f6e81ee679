import Multiformats
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage

/// The local shard files of one upload, from their first byte until the state lists them.
///
/// One task uses it. Closed files are synced and delivered by unstructured tasks, because a task
/// group would have to span several requests. `awaitDelivery` or `stop` awaits each of them.
final class UploadFiles {
    private struct OpenFile {
        let number: Int
        let writer: ShardWriter
        let delivery: ShardDelivery
        /// The length that the spool has promised.
        var spoolByteCount = 0
        let start = ContinuousClock.now
        /// Whether it ends because of `mustEnd`.
        var isCutShort = false
    }

    private struct ClosedFile: Sendable {
        let staging: Task<StagedShard, any Error>
        let delivery: ShardDelivery
        /// The replica that an earlier session installed, claimed.
        let installed: ShardCopyID?
        var result: Task<ShardCopyID?, any Error>?
    }

    private let upload: UploadID
    private let isResumable: Bool
    private let peer: CommitEnvironment
    private var open: OpenFile?
    private var closed: [Int: ClosedFile] = [:]
    private var claims: [Int: ShardCopyID] = [:]
    private var hasUnsyncedNames = false
    /// The previous shard was slow or has lost a stream, and the next one will probably be like it.
    private var wasTroubled = false
    /// The list nodes that end the open file.
    var closingNodes: [ListNodeBlock] = []

    init(_ plan: CommitMachine.Plan, in environment: CommitEnvironment) {
        upload = plan.upload
        isResumable = plan.isResumable
        peer = environment
    }

    private var store: ShardStore { peer.storage.store }
    private var workers: WorkerPool { peer.storage.workers }

    private var current: OpenFile {
        guard let open else { preconditionFailure("no shard is open") }
        return open
    }

    var writer: ShardWriter { current.writer }

    func start(number: Int, mode: CommitMachine.WriterMode, mayOmitSpool: Bool) async throws {
        let (staging, name) = (store.staging, upload.description)
        let delivery = ShardDelivery(
            upload: upload, number: number, isResumable: isResumable, in: peer.transfers)
        if mode == .replay {
            let writer = try await staging.makeRepeatingWriter(upload: name, number: number)
            open = OpenFile(number: number, writer: writer, delivery: delivery)
            return
        }
        if mode == .replace {
            try await workers.run { try staging.remove(upload: name, number: number) }
        }
        // A full data directory could store neither a later spool nor the index, so the upload must
        // get its refusal now.
        let isFull =
            peer.capacity.limits.map { $0.spoolByteCount < Spool.smallestByteCount } ?? false
        try await delivery.openStreams(mayOmitSpool: mayOmitSpool && !wasTroubled && !isFull)
        let writer: ShardWriter
        if !delivery.hasSpool {
            writer = try await staging.unspooled.makeBufferedWriter(upload: name, number: number)
        } else if isResumable {
            writer = try await staging.makeWriter(upload: name, number: number)
            hasUnsyncedNames = true
        } else {
            writer = try await staging.makeBufferedWriter(upload: name, number: number)
        }
        open = OpenFile(number: number, writer: writer, delivery: delivery)
        try delivery.stream(from: writer)
    }

    /// Whether a shard is open whose streams are its only copy.
    var isUnspooled: Bool { open?.delivery.hasSpool == false }

    /// Whether the open shard has no spool, and should no longer depend on its holders' partial files.
    func mustEnd(lastBlockAt last: ContinuousClock.Instant) -> Bool {
        guard isUnspooled else { return false }
        let isIdle = last.duration(to: .now) >= peer.transfers.timers.idleShard
        guard isIdle || isTroubled(current) else { return false }
        open?.isCutShort = true
        return true
    }

    private func isTroubled(_ file: OpenFile) -> Bool {
        file.isCutShort || file.delivery.hasLostStream
            || file.start.duration(to: .now) >= peer.transfers.timers.openShard
    }

    /// The length that the open file may reach, as far as the local disk is concerned.
    var spoolByteCount: Int { isUnspooled ? .max : current.spoolByteCount }

    func reserveSpool(_ request: Spool.Request) async throws {
        guard !isUnspooled else { return }
        let granted = try await peer.capacity.reserveSpool(
            Spool.Name(upload: upload, number: current.number), for: request)
        open?.spoolByteCount = granted
    }

    func close(as shard: CID) async throws {
        let file = current
        open = nil
        wasTroubled = isTroubled(file)
        file.delivery.endInput()
        // A replayed file was closed before, so it is complete: in staging, or already installed.
        var installed: ShardCopyID?
        if file.writer.isRepeating {
            if peer.storage.received.copy(of: upload, number: file.number)?.shard == shard {
                installed = store.claimNewest(of: shard)
            }
            if installed == nil { try await file.writer.resume(rest: nil) }
        }
        let staging: Task<StagedShard, any Error>
        if let installed {
            staging = Task { [store, workers, contents = file.writer.contents] in
                try await workers.run { try store.describe(installed, contents) }
            }
        } else {
            let job = SealJob(writer: file.writer, listNodes: closingNodes)
            staging = Task { try await job.run() }
        }
        closed[file.number] = ClosedFile(
            staging: staging, delivery: file.delivery, installed: installed)
    }

    func deliver(number: Int, then sequel: FinalSeal.Sequel) {
        guard let file = closed[number] else { preconditionFailure("the file is not closed") }
        closed[number]?.result = Task { [peer, upload] in
            let staged: StagedShard
            do {
                staged = try await file.staging.value
            } catch {
                if let own = file.installed { peer.claims.leave(own, of: upload, number: number) }
                throw error
            }
            peer.capacity.closeSpool(
                Spool.Name(upload: upload, number: number), byteCount: staged.fileByteCount)
            return try await file.delivery.run(staged, own: file.installed, then: sequel)
        }
    }

    func awaitDelivery(number: Int) async throws {
        guard let result = closed[number]?.result else { preconditionFailure("no delivery") }
        claims[number] = try await withTaskCancellationHandler {
            try await result.value
        } onCancel: {
            result.cancel()
        }
        closed[number] = nil
    }

    /// Starts making everything durable except the last bytes of the open file.
    func checkpoint() async throws -> ShardFlush {
        var flush: ShardFlush?
        if let open, !open.writer.isRepeating { flush = try await open.writer.flush() }
        let sealing = closed.values.map(\.staging)
        let syncsNames = exchange(&hasUnsyncedNames, with: false)
        let synced = Task { [store, workers, upload, open = flush?.synced] in
            try await open?.value
            for staging in sealing { _ = try await staging.value }
            guard syncsNames else { return }
            try await workers.run { try store.staging.synchronize(upload: upload.description) }
        }
        return (flush?.rest ?? [], synced)
    }

    /// Reopens the replayed file for writing.
    func resume(rest: [UInt8]) async throws {
        let (number, byteCount) = (current.number, writer.payloadEnd)
        // If the earlier session got further, it may have installed the file already.
        if let installed = peer.storage.received.copy(of: upload, number: number) {
            try await workers.run { [store, upload] in
                try store.stage(
                    installed, upload: upload.description, number: number, byteCount: byteCount)
            }
        }
        try await writer.resume(rest: rest)
    }

    /// Returns once no task touches the files.
    func stop() async {
        await open?.writer.abandon()
        open = nil
        for file in closed.values {
            file.result?.cancel()
            file.delivery.cancel()
        }
        // The upload has already failed or been suspended. A failed delivery holds no claim.
        for (number, file) in closed {
            _ = try? await file.staging.value
            if let result = file.result {
                claims[number] = try? await result.value
            } else {
                claims[number] = file.installed
            }
        }
        closed = [:]
    }

    /// The claimed local replicas by shard number. The caller must release them.
    func takeClaims() -> [Int: ShardCopyID] {
        defer { claims = [:] }
        return claims
    }
}

/// Completes one shard file: list nodes, index, header and fsync.
///
/// `@unchecked Sendable`: the writer's previous owner never touches it again.
private struct SealJob: @unchecked Sendable {
    let writer: ShardWriter
    let listNodes: [ListNodeBlock]

    func run() async throws -> StagedShard {
        do {
            return try await writer.seal(listNodes: listNodes)
        } catch {
            await writer.abandon()
            throw error
        }
    }
}
