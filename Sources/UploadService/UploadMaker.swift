import ClusterCore
import Foundation
import ImportPipeline
import Importer
import IngestAPI
import Logging
import Multiformats
import PeerTransport
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage

/// An upload whose root is visible.
struct CompleteUpload: Sendable {
    let root: CID
    /// Bytes of its body.
    let length: Int
    /// What its client has said of it.
    let metadata: String?
}

/// Begins uploads, and goes on with those that have a journal.
struct UploadMaker: Sendable {
    let peer: LocalPeer
    /// `nil` where there are no other peers.
    let client: PeerClient?
    /// `nil` where nobody is asked for a token.
    let access: AccessControl?
    let slabs: SlabPool
    /// Copies of a shard where an upload does not say how many.
    let copyCount: Int
    let log: Logger

    /// What the state is told of an upload.
    func options(
        _ parameters: AddParameters, expectedByteCount: Int?
    ) throws -> UploadOptions {
        let pin = parameters.pin
        let (end, lifetime): (LogTime?, Int?) =
            switch pin.expiry {
            case .at(let time): (LogTime(time), nil)
            case .after(let span): (nil, Int(span / .milliseconds(1)))
            case nil: (nil, nil)
            }
        return UploadOptions(
            name: pin.name, policy: try AllocationPolicy(pin, copyCount: copyCount),
            shardLimitByteCount: parameters.shardByteLimit, coordinator: peer.id,
            expireAt: end, lifetime: lifetime, metadata: PinMetadata(pin.metadata),
            origins: pin.origins, expectedByteCount: expectedByteCount)
    }

    /// How the upload merges with an existing pin of its root.
    func intent(_ parameters: AddParameters) async throws -> AddIntent {
        let pin = parameters.pin
        return AddIntent(
            isAdmin: try await isAdmin(pin.metadata[PinMetadata.ownerKey]),
            setsReplicationMin: pin.replication.minimum != 0,
            setsReplicationMax: pin.replication.maximum != 0)
    }

    private func isAdmin(_ id: String?) async throws -> Bool {
        guard let access else { return true }
        guard let id else { return false }
        var token = access.file.token(id: id)
        if token == nil { token = try await peer.driver.read { $0.token(id: id) } }
        return token.map { $0.scopes.contains(.admin) && $0.removedAt == nil } ?? false
    }

    /// What holds for an upload by the token that it came with.
    func quota(_ options: UploadOptions) async throws -> TokenQuota? {
        guard let token = options.metadata[TokenQuota.metadataKey] else { return nil }
        return try await access?.quota(of: token)
    }

    /// Turns the content of an upload into blocks for its session.
    ///
    /// - Parameter isRecorded: Its steps are kept, so that they can be repeated.
    func makePipeline(
        _ options: ImportOptions, _ session: UploadSession, isRecorded: Bool = false
    ) throws -> ImportPipeline {
        try ImportPipeline(
            options: options, sink: session, scratch: peer.storage.scratch,
            workers: peer.storage.workers,
            slabs: slabs, isRecorded: isRecorded)
    }

    /// Takes in the blocks of an archive for the session of its upload.
    func makeArchiveImport(_ session: UploadSession, isRecorded: Bool = false) -> ArchiveImport {
        ArchiveImport(sink: session, scratch: peer.storage.scratch, isRecorded: isRecorded)
    }

    // MARK: - Uploads that can go on

    /// Opens an upload.
    func open(_ id: UploadID, _ opening: UploadOpening) async throws -> UploadEngine {
        let bytes = Array(try JSONEncoder().encode(opening))
        let journal = try await peer.storage.workers.run { [journals = peer.storage.journals] in
            try journals.create(id, opening: bytes)
        }
        do {
            return try await makeEngine(id, opening, journal, isResumed: false)
        } catch {
            try await forget(id)
            throw error
        }
    }

    /// Where an upload stands, by its journal alone.
    func progress(of id: UploadID) async throws -> UploadResource.Progress {
        let journal = try await openJournal(id)
        let last = try await peer.storage.workers.run {
            var last: UploadCheckpoint?
            while let next = try journal.next() { last = next }
            return last
        }
        let opening = try Self.opening(journal.opening)
        let reading = try last.map {
            try JSONDecoder().decode(BodyReading.self, from: Data($0.reader))
        }
        return UploadResource.Progress(
            offset: last?.offset ?? 0, length: reading.map(\.length) ?? opening.length,
            metadata: opening.metadata)
    }

    /// What opened an upload, and where it stands by its journal, which may be appended to meanwhile; `nil` without
    /// a journal.
    func journalEnd(of id: UploadID) async throws -> (opening: [UInt8], offset: Int)? {
        guard peer.storage.journals.uploads.contains(id) else { return nil }
        return try await peer.storage.workers.run { [path = peer.storage.journals.path(of: id)] in
            try UploadJournal.loadEnd(path)
        }
    }

    private func openJournal(_ id: UploadID) async throws -> UploadJournal {
        try await checkIsOpen(id)
        guard peer.storage.journals.uploads.contains(id) else {
            throw Problem(
                .conflict,
                "upload \(id) is a single request and cannot be resumed; use GET for its status"
            )
        }
        return try await peer.storage.workers.run { [path = peer.storage.journals.path(of: id)] in
            try UploadJournal.open(path)
        }
    }

    /// Comes to where the journal of an upload ends.
    func load(_ id: UploadID) async throws -> UploadEngine {
        let journal = try await openJournal(id)
        let engine = try await makeEngine(
            id, Self.opening(journal.opening), journal, isResumed: true)
        do {
            try await engine.replay()
        } catch {
            await engine.suspend()
            throw error
        }
        return engine
    }

    enum State: Sendable {
        case open(untouchedSeconds: Int64)
        /// Its end is remembered.
        case ended
        case forgotten
    }

    /// What the state knows of an upload.
    func record(of id: UploadID) async throws -> UploadRecord? {
        try await peer.driver.read { $0.upload(id) }
    }

    /// Whether an upload came, or comes, as one request, which cannot be gone on with.
    func isSingleRequest(_ id: UploadID) async throws -> Bool {
        switch try await record(of: id)?.phase {
        case .open, .committed: !peer.storage.journals.uploads.contains(id)
        case .aborted, nil: false
        }
    }

    /// How an upload with a journal is doing.
    func state(of id: UploadID) async throws -> State {
        guard let record = try await record(of: id) else { return .forgotten }
        switch record.phase {
        case .aborted: return .forgotten
        case .committed: return .ended
        case .open: break
        }
        return .open(untouchedSeconds: try await untouchedSeconds(id))
    }

    /// How long nothing has been sent for an upload with a journal.
    func untouchedSeconds(_ id: UploadID) async throws -> Int64 {
        let status = try await peer.storage.workers.run {
            [path = peer.storage.journals.path(of: id)] in
            try FileSystem.loadStatus(path)
        }
        let now = LogTime.wallClock().millisecondsSinceEpoch / 1000
        return max(0, Int64(now) - (status?.modifiedSeconds ?? 0))
    }

    /// What is known of an upload that has been complete.
    func completed(_ id: UploadID) async throws -> CompleteUpload? {
        guard case .committed(let root, _) = try await record(of: id)?.phase,
            let end = try await journalEnd(of: id)
        else { return nil }
        return CompleteUpload(
            root: root, length: end.offset, metadata: try Self.opening(end.opening).metadata)
    }

    /// Refuses to take an upload for another one that a client has given the same key.
    func checkIsSame(_ opening: UploadOpening, as id: UploadID) async throws {
        guard peer.storage.journals.uploads.contains(id) else { return }
        var known = try await self.opening(of: id)
        if let upload = try await completed(id) {
            known.length = upload.length
            // Forms are cut at another boundary each time, and there is nothing to cut any more.
            if known.boundary != nil { known.boundary = opening.boundary ?? known.boundary }
        }
        guard known.isSame(as: opening) else {
            throw Problem(
                .conflict,
                "this Idempotency-Key belongs to upload \(id), which has a different name, length, "
                    + "boundary or options; use a unique key for each upload")
        }
    }

    /// What opened an upload that has a journal.
    func opening(of id: UploadID) async throws -> UploadOpening {
        try Self.opening(
            try await peer.storage.workers.run { [path = peer.storage.journals.path(of: id)] in
                try UploadJournal.open(path).opening
            })
    }

    private static func opening(_ bytes: [UInt8]) throws -> UploadOpening {
        try JSONDecoder().decode(UploadOpening.self, from: Data(bytes))
    }

    /// Removes what an upload that has ended has left here.
    func forget(_ id: UploadID) async throws {
        try await clear(id)
        try await peer.storage.workers.run { [journals = peer.storage.journals] in
            try journals.remove(id)
        }
    }

    /// The same but for its journal, which tells those who ask again what became of it.
    func clear(_ id: UploadID) async throws {
        try await peer.storage.workers.run { [store = peer.storage.store] in
            try store.staging.remove(upload: id.description)
        }
        peer.claims.uploadEnded(id)
    }

    /// Ends an upload whose journal is of no use.
    func abort(_ id: UploadID, reason: String) async throws {
        try await checkIsOpen(id)
        try await peer.driver.perform(.abortUpload(id, reason: reason))
    }

    /// - Throws: What has become of the upload otherwise.
    private func checkIsOpen(_ id: UploadID) async throws {
        guard let record = try await record(of: id) else {
            throw Problem(
                .uploadNotFound, "upload \(id) was not found; its record may have expired")
        }
        switch record.phase {
        case .committed(let root, _):
            throw Problem(.uploadComplete, "upload \(id) is complete; its root is \(root)")
        case .aborted(let reason, _):
            throw Problem(.uploadGone, "upload \(id) was aborted: \(reason)")
        case .open: break
        }
        guard record.options.coordinator == peer.id else {
            throw Problem(
                .unavailable,
                "peer \(record.options.coordinator) coordinates upload \(id); send the request to that peer"
            )
        }
    }

    private func makeEngine(
        _ id: UploadID, _ opening: UploadOpening, _ journal: UploadJournal, isResumed: Bool
    ) async throws -> UploadEngine {
        let parameters = try AddParameters(
            parsing: QueryString.parse(opening.query), now: opening.openedAt)
        // Settings may be others since.
        let known = isResumed ? try await record(of: id)?.options : nil
        let options = try known ?? options(parameters, expectedByteCount: opening.length)
        let session = try await UploadSession(
            peer: peer, client: client, id: id, options: options, quota: try await quota(options),
            intent: try await intent(parameters),
            isResumable: true, isResumed: isResumed, log: log, report: { _, _ in })
        do {
            return UploadEngine(
                opening, content: try makeContent(parameters, opening, session), session: session,
                journal: journal, workers: peer.storage.workers, log: log)
        } catch {
            if isResumed {
                await session.suspend()
            } else {
                await session.abort(reason: "\(error)")
            }
            throw error
        }
    }

    private func makeContent(
        _ parameters: AddParameters, _ opening: UploadOpening, _ session: UploadSession
    ) throws -> any ResumableContent {
        if parameters.format == .car {
            return RawArchiveContent(archive: makeArchiveImport(session, isRecorded: true))
        }
        let pipeline = try makePipeline(
            try parameters.importOptions(), session, isRecorded: true)
        guard let boundary = opening.boundary else {
            return try RawFileContent(name: opening.filename, pipeline: pipeline)
        }
        return FileTreeContent(
            boundary: try MultipartBoundary(Array(boundary.utf8)), pipeline: pipeline)
    }
}
