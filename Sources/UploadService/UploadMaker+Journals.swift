import EditService
import Foundation
import ImportPipeline
import IngestAPI
import Multiformats
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage

/// Opens, loads and removes resumable uploads.
extension UploadMaker {
    func open(_ id: UploadID, _ opening: UploadOpening, leaseSeconds: Int) async throws
        -> UploadEngine
    {
        let parameters = try opening.parameters()
        return try await withNewSession(
            id, parameters, author: opening.author, expectedByteCount: opening.length,
            isResumable: true, isRepeatable: opening.isRepeatable == true,
            leaseSeconds: opening.isLocalJob == true ? nil : leaseSeconds,
            continuing: opening.predecessor.flatMap { UploadID($0) },
            joining: opening.leader.flatMap { UploadID($0) }, holdsBase: opening.holdsBase,
            log: log
        ) { session in
            var opening = opening
            (opening.base, opening.inherited) = (
                session.baseSelection, session.inherited?.selection
            )
            opening.isIndexed = session.isIndexed ? true : nil
            let content = try makeContent(parameters, opening, session)
            let bytes = Array(try JSONEncoder().encode(opening))
            let journal = try await peer.storage.workers.run { [journals = peer.storage.journals] in
                try journals.create(id, opening: bytes)
            }
            do {
                try await session.open()
            } catch {
                try await forget(id)
                throw error
            }
            do {
                try await journalQuota.admit(bytes.count, for: session)
            } catch {
                await session.abortKeepingInheritance(reason: "\(error)")
                try await forget(id)
                throw error
            }
            return UploadEngine(
                opening, content: content, session: session, journal: journal, quota: journalQuota,
                workers: peer.storage.workers, log: log)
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
            throw UploadServiceError.notResumable(id)
        }
        return try await peer.storage.workers.run { [path = peer.storage.journals.path(of: id)] in
            try UploadJournal.open(path)
        }
    }

    /// Comes to where the journal of an upload ends.
    func load(_ id: UploadID) async throws -> UploadEngine {
        let journal = try await openJournal(id)
        let engine = try await makeResumedEngine(id, journal)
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
    package func record(of id: UploadID) async throws -> UploadRecord? {
        try await peer.driver.read { $0.upload(id) }
    }

    /// Whether an upload came, or comes, as one request, which cannot be gone on with.
    package func isSingleRequest(_ id: UploadID) async throws -> Bool {
        switch try await record(of: id)?.coordinatorPhase {
        case .open, .committed, .completed: !peer.storage.journals.uploads.contains(id)
        case .aborted, nil: false
        }
    }

    /// How an upload with a journal is doing.
    func state(of id: UploadID) async throws -> State {
        guard let record = try await record(of: id) else { return .forgotten }
        switch record.coordinatorPhase {
        case .aborted, .completed: return .forgotten
        case .committed: return .ended
        case .open: break
        }
        return .open(untouchedSeconds: try await untouchedSeconds(id))
    }

    /// How long nothing has been sent for an upload with a journal.
    package func untouchedSeconds(_ id: UploadID) async throws -> Int64 {
        let status = try await peer.storage.workers.run {
            [path = peer.storage.journals.path(of: id)] in
            try FileSystem.loadStatus(path)
        }
        let now = LogTime.wallClock().millisecondsSinceEpoch / 1000
        return max(0, Int64(now) - (status?.modifiedSeconds ?? 0))
    }

    /// Restarts the lease of an open upload that this peer coordinates.
    package func renewLease(of id: UploadID) async throws {
        try await peer.storage.workers.run { [path = peer.storage.journals.path(of: id)] in
            try FileSystem.touch(path)
        }
    }

    /// What is known of an upload that has been complete.
    package func completed(_ id: UploadID) async throws -> CompleteUpload? {
        guard case .committed(let root, _) = try await record(of: id)?.phase,
            let end = try await journalEnd(of: id)
        else { return nil }
        // The request that committed it may have failed to save the record.
        try await peer.recorder.record(root)
        let opening = try Self.opening(end.opening)
        var upload = CompleteUpload(root: root, length: end.offset, metadata: opening.metadata)
        if try opening.parameters().target != nil {
            upload.edit = try await peer.driver.read { $0.editDocument(of: id) }
        }
        upload.dataset = try await peer.driver.read { $0.addedVersion(of: id) }
        return upload
    }

    /// Refuses to take an upload for another one that a client has given the same key.
    package func checkIsSame(_ opening: UploadOpening, as id: UploadID) async throws {
        guard peer.storage.journals.uploads.contains(id) else { return }
        var known = try await self.opening(of: id)
        if let upload = try await completed(id) {
            known.length = upload.length
            // Forms are cut at another boundary each time, and there is nothing to cut any more.
            if known.boundary != nil { known.boundary = opening.boundary ?? known.boundary }
        }
        guard known.isSame(as: opening) else {
            throw UploadServiceError.keyInUse(id)
        }
    }

    /// What opened an upload that has a journal.
    package func opening(of id: UploadID) async throws -> UploadOpening {
        try Self.opening(
            try await peer.storage.workers.run { [path = peer.storage.journals.path(of: id)] in
                try UploadJournal.open(path).opening
            })
    }

    private static func opening(_ bytes: [UInt8]) throws -> UploadOpening {
        try JSONDecoder().decode(UploadOpening.self, from: Data(bytes))
    }

    /// Removes what an upload that has ended has left here.
    package func forget(_ id: UploadID) async throws {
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

    /// Aborts an upload that is not in memory.
    func abort(_ id: UploadID, reason: String) async throws {
        try await checkIsOpen(id)
        try await peer.driver.perform(.abortUpload(id, reason: reason))
    }

    /// - Throws: What has become of the upload otherwise.
    private func checkIsOpen(_ id: UploadID) async throws {
        guard let record = try await record(of: id) else {
            throw UploadServiceError.notFound(id)
        }
        switch record.coordinatorPhase {
        case .committed(let root, _):
            throw UploadServiceError.complete(id, root: root)
        case .completed: throw UploadServiceError.notFound(id)
        case .aborted(let reason, _):
            throw UploadServiceError.aborted(id, reason: reason)
        case .open: break
        }
        guard record.options.coordinator == peer.id else {
            throw UploadServiceError.otherCoordinator(id, record.options.coordinator)
        }
    }

    private func makeResumedEngine(
        _ id: UploadID, _ journal: UploadJournal
    ) async throws -> UploadEngine {
        let opening = try Self.opening(journal.opening)
        let parameters = try opening.parameters()
        // The daemon's defaults may have changed since the upload opened.
        guard let options = try await record(of: id)?.options else {
            throw UploadServiceError.notFound(id)
        }
        var base: UploadBase?
        if let selection = opening.base { base = try await bases.load(selection, heldBy: id) }
        let token = try await owners.token(
            author: opening.author, owner: options.owner, name: options.name)
        var inherited: InheritedBlocks?
        if let selection = opening.inherited {
            inherited = try await inheritedBlocks(of: selection)
        }
        let session = makeSession(
            id, options, parameters, token: token, base: base, inherited: inherited,
            isIndexed: opening.isIndexed == true,
            isResumable: true, isRepeatable: opening.isRepeatable == true,
            leader: opening.leader.flatMap { UploadID($0) }, log: log)
        return UploadEngine(
            opening, content: try makeContent(parameters, opening, session), session: session,
            journal: journal, quota: journalQuota, workers: peer.storage.workers, log: log)
    }

    private func makeContent(
        _ parameters: AddParameters, _ opening: UploadOpening, _ session: UploadSession
    ) throws -> any ResumableContent {
        if parameters.format == .car {
            session.attributeSource = opening.attributeSource.map { ClaimID(rawValue: $0) }
            return RawArchiveContent(
                archive: ArchiveImport(
                    sink: session, storage: peer.storage, slabs: slabs, isRecorded: true))
        }
        let pipeline = try makePipeline(parameters, session, isRecorded: true)
        if parameters.format == .tar {
            return TarContent(
                parameters, byteCount: opening.length, isResumable: true, pipeline: pipeline)
        }
        guard let boundary = opening.boundary else {
            return try RawFileContent(name: opening.filename, pipeline: pipeline)
        }
        return FileTreeContent(
            boundary: try MultipartBoundary(Array(boundary.utf8)), pipeline: pipeline)
    }
}
