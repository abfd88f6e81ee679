import ClusterCore
import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// Stands in for the upload routes of a coordinator.
final class SimulatedUploads: Adapter {
    struct Request {
        let dataset: Dataset
        let name: String
        let owner: String?
        /// `nil` for the default.
        let redundancy: Redundancy?
        let allocations: [PeerID]
        let base: CID?
        let declaresLength: Bool
        /// In milliseconds.
        let lifetime: Int?
    }

    enum Status {
        case offset(Int)
        case complete(UploadID, root: CID)
        case ended
    }

    private static let lease = 30_000

    unowned let daemon: SimulatedDaemon
    private var sessions: [UploadID: SimulatedSession] = [:]
    private var busy: Set<UploadID> = []
    private var lastUse: [UploadID: Int] = [:]

    init(_ daemon: SimulatedDaemon) { self.daemon = daemon }

    func loadJournals() {
        let open = peer.disk.journals.filter { peer.state.upload($0.key)?.isWritable == true }
        peer.disk.journals = open
        daemon.liveUploads.formUnion(open.keys)
        lastUse = open.mapValues { _ in world.now }
    }

    func start() {
        tasks.every(10_000, "sweep uploads") { [self] in
            for upload in peer.disk.journals.keys.sorted() { try await sweep(upload) }
        }
    }

    /// Uploads a dataset in one request.
    func add(_ request: Request) async throws -> Status {
        let session = SimulatedSession(try await makePlan(request), in: daemon)
        let root = try await session.writer.abortingOnFailure { () async throws -> CID in
            try await session.writer.request(.open)
            try await session.append(request.dataset.blocks)
            return try await session.commit()
        }
        return .complete(session.writer.upload, root: root)
    }

    /// Opens a resumable upload, which takes over the sealed shards of its predecessor.
    func open(_ request: Request, continuing predecessor: UploadID? = nil) async throws -> UploadID
    {
        var plan = try await makePlan(request, continuing: predecessor)
        (plan.commit.isResumable, plan.commit.leaseSeconds) = (true, Self.lease / 1000)
        for case let shard? in predecessor.map(peer.state.writtenShards(of:)) ?? []
        where peer.state.isReusable(shard: shard, offline: peer.state.downPeers) {
            for block in try await daemon.reader.blocks(of: shard) { plan.inherited[block] = shard }
        }
        let (upload, session) = (plan.commit.upload, SimulatedSession(plan, in: daemon))
        try await daemon.disk("create a journal", needsSpace: true)
        peer.disk.journals[upload] = SimulatedDisk.Journal(plan: plan)
        busy.insert(upload)
        defer { endUse(of: upload) }
        try await session.writer.abortingOnFailure { try await session.writer.request(.open) }
        sessions[upload] = session
        return upload
    }

    /// Appends blocks if `offset` is current. No blocks complete the upload.
    func append(_ blocks: [Block], at offset: Int, to upload: UploadID) async throws -> Status {
        if case .committed(let root, _) = peer.state.upload(upload)?.phase {
            return .complete(upload, root: root)
        }
        guard peer.state.upload(upload)?.isWritable == true,
            let journal = peer.disk.journals[upload]
        else { return .ended }
        guard busy.insert(upload).inserted else { throw Failure.rejected("the upload is busy") }
        defer { endUse(of: upload) }
        let session = sessions[upload] ?? SimulatedSession(journal.plan, in: daemon)
        let result = try await attempt { () async throws -> Status in
            if sessions.updateValue(session, forKey: upload) == nil {
                world.count(.resumedUpload)
                try await session.append(journal.blocks, isReplay: true)
                try await session.writer.resume()
            }
            return try await advance(session, by: blocks, at: offset)
        }
        if case .failure = result {
            world.count(.suspendedUpload)
            sessions[upload] = nil
            try await session.writer.cleanUp(session.writer.machine.suspend())
        }
        return try result.get()
    }

    private func advance(_ session: SimulatedSession, by blocks: [Block], at offset: Int)
        async throws -> Status
    {
        guard offset == session.blocks.count || world.mistake == .takesWrongOffset else {
            return .offset(session.blocks.count)
        }
        guard blocks.isEmpty else {
            try await session.append(blocks)
            try await session.checkpoint()
            return .offset(session.blocks.count)
        }
        let root = try await session.commit()
        return .complete(session.writer.upload, root: root)
    }

    private func endUse(of upload: UploadID) {
        busy.remove(upload)
        lastUse[upload] = world.now
    }

    /// Removes what an ended or abandoned upload holds here.
    private func sweep(_ upload: UploadID) async throws {
        let isOpen = peer.state.upload(upload)?.isWritable == true
        guard !busy.contains(upload),
            !isOpen || world.now - lastUse[upload, default: 0] > Self.lease,
            let journal = peer.disk.journals.removeValue(forKey: upload)
        else { return }
        let writer =
            (sessions.removeValue(forKey: upload) ?? SimulatedSession(journal.plan, in: daemon))
            .writer
        guard isOpen else {
            return try await writer.cleanUp(writer.machine.suspend() + CommitMachine.completion)
        }
        world.count(.abandonedUpload)
        try await writer.abort()
    }

    private func makePlan(_ request: Request, continuing predecessor: UploadID? = nil) async throws
        -> SimulatedSession.Plan
    {
        let state = peer.state
        let redundancy =
            request.redundancy.map(state.chosenByUser)
            ?? world.defaultRedundancy(of: request.name, in: state)
        var options = UploadOptions(
            name: request.name,
            policy: try AllocationPolicy(redundancy, userAllocations: request.allocations),
            shardLimitByteCount: Dataset.shardLimitByteCount, coordinator: peer.id,
            expireAt: request.lifetime.map { peer.time(in: $0) },
            expectedByteCount: request.declaresLength ? request.dataset.blocks.fileByteCount : nil)
        options.owner = request.owner
        if request.redundancy == nil {
            options.request = ClaimRequest()
            options.request?.refusesWeakerPlacement = world.refusesWeakerPlacement
            options = state.bindingDataset(options)
        }
        options.sources = predecessor.map { [$0] } ?? []
        var reusable = BlockIndex()
        if let root = request.base, let layout = peer.state.root(root)?.upload {
            let usable = peer.state.shards(ofUpload: layout).filter {
                peer.state.isReusable($0, offline: peer.state.downPeers)
            }.map(\.description.cid)
            options.base = layout
            for layer in peer.state.layers(of: layout) {
                try await attempt {
                    let index = try await daemon.reader.loadIndex(ofLayer: layer)
                    reusable.merge(index.filter { usable.contains($0.value) }) { old, _ in old }
                }
            }
            world.provokeRemoval(ofRoot: root)
        }
        var plan = CommitMachine.Plan(upload: world.makeUploadID(), options: options)
        plan.intent =
            request.redundancy == nil ? AddIntent(requesting: nil) : AddIntent(by: request.owner)
        world.newData?.noteAdd(plan.upload, to: request.name, in: state)
        return SimulatedSession.Plan(commit: plan, reusable: reusable)
    }
}
