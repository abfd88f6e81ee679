import ClusterCore
import DatasetEditing
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading

/// Checks the requests of one batch against their draft, as often as the draft changes.
///
/// Each request sees the accepted ones before it, and fails alone. One task uses it.
final class DraftCheck {
    /// What is known about a stream that has passed a complete check.
    private struct CheckedStream {
        var basis: DraftSnapshot.Basis
        let result: DraftWriteResult
        let hasOnlyAdditions: Bool
        /// See `DraftSnapshot.basisOfChanges`.
        var version: PathWalker?
    }

    private let requests: [DraftRequest]
    private let address: DraftAddress
    private let reader: DraftReader
    /// The run of the accepted planned changes.
    private var planned: (run: RunSummary, blocks: [Block])?
    private var stream: CheckedStream?
    private var stored: SealedUpload?
    /// One for each request, as of the last `run`.
    private(set) var results: [Result<DraftWriteResult, any Error>] = []

    init(_ requests: [DraftRequest], in address: DraftAddress, reader: DraftReader) {
        self.requests = requests
        self.address = address
        self.reader = reader
    }

    /// The numbers of the requests that have passed and have changes.
    var accepted: [Int] { results.indices.filter { changeCount(ofRequest: $0) > 0 } }
    var changeCount: Int { results.indices.reduce(0) { $0 + changeCount(ofRequest: $1) } }

    /// Those of the accepted requests that have a key.
    var keyed: [KeyedRequest] { accepted.compactMap { requests[$0].keyed } }

    private var linksFiles: Bool { !DraftAddress.isTable(address.name) }

    func run(linearizable: Bool) async throws -> DraftWriteMachine.Check {
        try await reader.read(address, linearizable: linearizable) { snapshot in
            var snapshot = snapshot
            snapshot.view = snapshot.view.toleratingLoss
            results = []
            for request in requests {
                do {
                    results.append(.success(try await check(request, in: &snapshot)))
                } catch {
                    try Task.checkCancellation()
                    if try await reader.isOutdated(snapshot, of: address, after: error) {
                        throw error
                    }
                    results.append(.failure(error))
                }
            }
            planned = try await encodeStagedChanges(of: snapshot)
            return DraftWriteMachine.Check(
                position: snapshot.position, accepted: accepted, run: planned?.run.root)
        }
    }

    /// Emits the run of the accepted changes.
    func writeRun(emit: BlockSink) async throws -> RunSummary {
        if case .stream(let changes) = requests[0].changes {
            let source = try await changes()
            return try await RunWriter.write(
                stream?.version?.recordingBases(of: source) ?? source, linksFiles: linksFiles,
                emit: emit)
        }
        guard let planned else { preconditionFailure("no request was accepted") }
        for block in planned.blocks {
            try await emit(block.cid, block.bytes)
            // The next batch is checked against this run.
            try reader.cache.addRunNode(block.cid, block: block.bytes)
        }
        return planned.run
    }

    /// Tells later checks where the run is stored.
    func noteStored(_ upload: SealedUpload) { stored = upload }

    private func changeCount(ofRequest number: Int) -> Int {
        guard case .success(let result) = results[number] else { return 0 }
        return result.changeCount
    }

    private func check(_ request: DraftRequest, in snapshot: inout DraftSnapshot) async throws
        -> DraftWriteResult
    {
        // First, because the write of an earlier attempt can make the conditions fail.
        if let id = request.keyed?.upload { try await checkUnused(id) }
        if let identity = request.conditions.draftIdentity, identity != snapshot.draft?.identity {
            throw DatasetEditError.draftEnded(dataset: address.dataset, draft: address.name)
        }
        try await request.conditions.checkEntries(in: snapshot.view)
        try await request.condition?(snapshot)
        try await request.precondition?.check(in: snapshot)
        switch request.changes {
        case .planned(let plan):
            let before = snapshot.view
            let changes = try await plan(before)
            var result = DraftWriteResult()
            result.changeCount = changes.count
            if request.countsEntries {
                for change in changes { try await result.count(change, in: before) }
            }
            try await snapshot.view.stage(changes, ignoringMissing: request.ignoresMissing)
            return result
        case .stream(let changes):
            if let known = stream, try await isStillValid(known, in: snapshot) {
                stream?.basis = snapshot.basis
                return known.result
            }
            try await snapshot.view.check(changes(), ignoringMissing: request.ignoresMissing)
            var checked = try await survey(changes(), of: request, in: snapshot)
            checked.version = try await snapshot.basisOfChanges()
            stream = checked
            return checked.result
        }
    }

    private func checkUnused(_ id: UploadID) async throws {
        let isTaken = try await reader.peer.driver.read(.applied) { $0.isTaken(id) }
        guard isTaken || keyed.contains(where: { $0.upload == id }) else { return }
        throw CommandRefused(refusal: .uploadExists(id))
    }

    private func encodeStagedChanges(of snapshot: DraftSnapshot) async throws -> (
        RunSummary, [Block]
    )? {
        let batch = snapshot.view.staged
        guard !batch.changes.isEmpty else { return nil }
        let changes = try await snapshot.basisOfChanges()?.recordingBases(of: batch.source)
        var blocks: [Block] = []
        let run = try await RunWriter.write(changes ?? batch.source, linksFiles: linksFiles) {
            blocks.append(Block(cid: $0, bytes: $1))
        }
        return (run, blocks)
    }

    // MARK: Streams

    private func survey(
        _ source: any ChangeSource, of request: DraftRequest, in snapshot: DraftSnapshot
    ) async throws -> CheckedStream {
        var (changes, result, hasOnlyAdditions) = (source, DraftWriteResult(), true)
        while let change = try await changes.next() {
            result.changeCount += 1
            if change.isRemoval || change.replaces { hasOnlyAdditions = false }
            if request.countsEntries { try await result.count(change, in: snapshot.view) }
        }
        return CheckedStream(
            basis: snapshot.basis, result: result, hasOnlyAdditions: hasOnlyAdditions)
    }

    /// Checks the few writes since the last check against the stream, instead of the reverse.
    ///
    /// A type conflict between additions is symmetric. Without this shortcut, a long stream would
    /// lose every race against small writes through other peers.
    private func isStillValid(_ known: CheckedStream, in snapshot: DraftSnapshot) async throws
        -> Bool
    {
        let (position, first) = (known.basis.position, known.basis.draft?.writes.first)
        let writes = snapshot.draft?.writes ?? []
        let newer = writes.filter { $0.sequence > position.sequence }
        guard let stored, known.hasOnlyAdditions, snapshot.position.version == position.version,
            first == nil || first?.firstSequence == writes.first?.firstSequence,
            newer.reduce(0, { $0 + $1.changeCount }) < known.result.changeCount
        else { return false }
        let layer = IndexedLayer(id: stored.upload, root: stored.root)
        let content = try await reader.blocks.open(stored.root, layers: [layer])
        let own = DraftView(root: nil, runs: [stored.root], reader: reader.tree(content))
        do {
            try await own.check(
                Additions(changes: snapshot.view.reader.changes(inRuns: newer.map(\.run))))
            return true
        } catch EditError.typeConflict {
            return false
        }
    }
}

/// The entries that some changes create, without anything that they remove first.
private struct Additions: ChangeSource {
    var changes: ChangeMerge

    mutating func next() async throws -> PathChange? {
        while var change = try await changes.next() {
            change.replaces = false
            if !change.isRemoval { return change }
        }
        return nil
    }
}
