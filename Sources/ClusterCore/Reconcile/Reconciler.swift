import Logging
import Multiformats
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage
import Synchronization

/// Brings the disk of this peer to what the state says it holds. Effects of commands only wake it:
/// every look starts from the state, so a crash between saving and acting loses nothing.
package final class Reconciler: Sendable {
    /// Time between checks for root records that no request has updated.
    private static let recordInterval = Duration.seconds(2)

    private let peer: PeerID
    private let driver: any ReplicatedState
    private let store: ShardStore
    private let roots: RootRecords
    package let recorder: RootRecorder
    private let received: ReceivedShards
    private let live: LiveUploads
    private let workers: WorkerPool
    private let log: Logger
    /// An upload has ended since the last look for copies whose blocks may be read now.
    private let mustLookForReadable = Mutex(true)
    /// What was applied at that look.
    private let lookedAt = Mutex(LogIndex.beforeFirst)
    private let bell = AsyncStream.makeStream(
        of: Void.self, bufferingPolicy: .bufferingNewest(1))
    /// Drops whose space is free; bounded by the pending drops of the state.
    private let gone = AsyncStream.makeStream(of: DroppedShard.self)
    /// Copies nobody claims any more that could not be removed, each with the number of its last claim.
    private let left = Mutex<[ShardCopyID: UInt64]>([:])
    /// Copies that the state does not list here, and which their shards lack: most from before this peer was removed.
    private let kept = Mutex<Set<ShardCopyID>>([])
    /// The state knows which of the copies that it lists here are missing.
    private let swept = Mutex(false)
    /// Drops under way, some of them with files still open for readers.
    private let removing = Mutex<Set<DroppedShard>>([])
    /// Those of them whose files are gone, which the state does not know yet.
    private let removed = Mutex<Set<DroppedShard>>([])

    init(
        peer: PeerID, driver: any ReplicatedState, store: ShardStore, roots: RootRecords,
        received: ReceivedShards, live: LiveUploads, workers: WorkerPool, log: Logger
    ) {
        self.peer = peer
        self.driver = driver
        self.store = store
        self.roots = roots
        recorder = RootRecorder(peer: peer, driver: driver, roots: roots)
        self.received = received
        self.live = live
        self.workers = workers
        self.log = log
    }

    private static func isEnd(_ effect: Effect) -> Bool {
        if case .uploadEnded = effect { true } else { false }
    }

    /// Asks for a look soon.
    package func wake() {
        bell.continuation.yield()
    }

    /// Looks whenever something changed, until the task is cancelled.
    func run() async throws {
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask {
                for await hints in await self.driver.effects() {
                    if hints.isIncomplete || hints.effects.contains(where: Self.isEnd) {
                        self.mustLookForReadable.withLock { $0 = true }
                    }
                    self.wake()
                }
            }
            group.addTask {
                for await _ in self.store.endsOfAwaitedReads { self.wake() }
            }
            group.addTask {
                for await _ in self.bell.stream {
                    // One that fails must not keep the others from being done.
                    try await self.tolerating {
                        try await self.dropWhatIsNotNeeded(isServing: true)
                    }
                    try await self.tolerating { try await self.removeWhatIsLeft() }
                    try await self.tolerating { try await self.removeWhatWasKept() }
                    try await self.tolerating { try await self.releaseWhatArrived() }
                    try await self.tolerating { try await self.abortOrphans() }
                    try await self.tolerating { try await self.makeReadableIfAnUploadEnded() }
                }
            }
            group.addTask { try await self.refreshRootRecords() }
            group.addTask {
                for await drop in self.gone.stream { try await self.confirm(drop) }
            }
        }
    }

    /// Lets trouble with the disk pass, and looks again after a while; the end of the log does not pass.
    private func tolerating(_ body: () async throws -> Void) async throws {
        do {
            try await body()
        } catch let error as LogError {
            throw error
        } catch let error as StateStoreError {
            throw error
        } catch let error as CancellationError {
            throw error
        } catch {
            log.error("cannot reconcile local storage; retrying", metadata: ["error": "\(error)"])
            try await Task.sleep(for: .seconds(1))
            wake()
        }
    }

    /// Removes what a former process left and the state does not name, and reports what is missing.
    /// Runs before the first upload, when nothing is claimed.
    ///
    /// - Parameter isStateOfOthers: What a new state does not know is set aside.
    func sweep(isStateOfOthers: Bool) async throws {
        if isStateOfOthers, try !driver.isSettled() {
            try await setAsideWhatIsUnknown()
            try driver.markSettled()
        }
        let holdings = try await driver.read { [peer] state in state.holdings(of: peer) }
        let held = Set(
            holdings.copies.map { ShardCopyID(shard: $0.shard, generation: $0.generation) })
        let dropped = Dictionary(
            uniqueKeysWithValues: holdings.drops.map { ($0.shard, $0.generation) })
        let present = Set(store.copies)
        let missed = try await driver.read { [peer] state in
            Set(present.map(\.shard).filter { state.lacksCopy(of: $0, on: peer) })
        }
        // What is known to be damaged is not taken for whole because another file gets its name.
        let damaged = Set(
            holdings.copies.filter { !$0.isGood }.map {
                ShardCopyID(shard: $0.shard, generation: $0.generation)
            })
        // Until they were read again, nobody signs for them.
        for copy in damaged { store.noteSuspicion(of: copy) }
        var missing = held.subtracting(present).subtracting(damaged)
        for copy in present.subtracting(held) where !store.isClaimed(copy) {
            // Files from before a pending drop go with it, so that the drop is confirmed.
            if let generation = dropped[copy.shard], copy.generation < generation { continue }
            if let listed = missing.first(where: { $0.shard == copy.shard }) {
                log.warning(
                    "replica file is missing; using another generation of the same shard",
                    metadata: ["shard": "\(copy.shard)", "generation": "\(copy.generation)"])
                try await workers.run { [store] in
                    _ = store.release(try store.renew(copy, generation: listed.generation))
                }
                missing.remove(listed)
                continue
            }
            if missed.contains(copy.shard) {
                log.warning(
                    "keeping an unlisted replica because its shard is under-replicated",
                    metadata: ["shard": "\(copy.shard)"])
                kept.withLock { _ = $0.insert(copy) }
                continue
            }
            log.notice("removing an unreferenced shard file", metadata: ["shard": "\(copy.shard)"])
            try await workers.run { [store] in try store.removeUnknown(copy) }
        }
        // Until all of them are told, nobody may rely on any.
        if !missing.isEmpty {
            let now = try await driver.read { max($0.logTime, .wallClock()) }
            try await driver.appendPersistently(
                .setPeerStatus(peer, .down(since: now)), logger: log)
        }
        for copy in missing {
            log.error(
                "a replica assigned to this peer is missing from disk",
                metadata: ["shard": "\(copy.shard)", "generation": "\(copy.generation)"])
            try await driver.appendPersistently(
                .markDamaged(peer, shard: copy.shard, generation: copy.generation), logger: log)
        }
        swept.withLock { $0 = true }
        try await dropWhatIsNotNeeded(isServing: false)
    }

    /// A state that came from the others may be that of another cluster, or older than what they had: what it has never
    /// heard of is somebody's only copy.
    private func setAsideWhatIsUnknown() async throws {
        let present = store.copies.filter { !store.isClaimed($0) }
        let records = roots.uploads
        let (copies, uploads) = try await driver.read { [peer] state in
            let dropped = Set(state.pendingDrops(of: peer).map(\.shard))
            return (
                present.filter { state.shard($0.shard) == nil && !dropped.contains($0.shard) },
                records.filter { !state.knows($0) }
            )
        }
        // The shards of a record may be on other peers.
        if copies.isEmpty, uploads.isEmpty { return }
        // One that is cut short goes on in the same place.
        let folder = store.dataDirectory + "/unknown"
        try await workers.run { [store, roots] in
            try FileSystem.makeDirectory(folder)
            for name in ["shards", "roots"] { try FileSystem.makeDirectory("\(folder)/\(name)") }
            try roots.setAside(Array(uploads), in: folder + "/roots")
            try store.setAside(copies, in: folder + "/shards")
        }
        log.warning(
            """
            moved aside shards and root records that are not in the newly received cluster state. To \
            inspect them, run: ingestd init --data FOLDER, ingestd rebuild --data FOLDER, ingestd --data FOLDER
            """,
            metadata: [
                "folder": "\(folder)", "shards": "\(copies.count)", "roots": "\(uploads.count)",
            ])
    }

    /// Whether `sweep` has told the state what is missing here.
    var hasSwept: Bool { swept.withLock { $0 } }

    private func makeReadableIfAnUploadEnded() async throws {
        let hasEnded = mustLookForReadable.withLock { hasEnded in
            defer { hasEnded = false }
            return hasEnded
        }
        guard hasEnded else { return }
        do {
            try await makeReadable()
        } catch {
            mustLookForReadable.withLock { $0 = true }
            throw error
        }
    }

    /// Lets blocks be found whose roots were committed.
    package func makeReadable() async throws {
        let applied = driver.position.applied
        // Every reader that misses a block comes here.
        guard lookedAt.withLock({ $0 < applied }) else { return }
        let unreadable = store.unreadableCopies
        let copies = try await driver.read { [peer] state in
            unreadable.filter { copy in
                state.shard(copy.shard)?.copy(on: peer)?.generation == copy.generation
                    && state.isNeededByRoot(copy.shard)
            }
        }
        if !copies.isEmpty {
            let damage = try await workers.run { [store] in try store.makeReadable(copies) }
            for error in damage { log.error("\(error)") }
        }
        lookedAt.withLock { $0 = max($0, applied) }
    }

    /// Aborts uploads of this peer that nobody works on: left by a former process, or ended while
    /// the log could not be reached.
    func abortOrphans() async throws {
        let open = try await driver.read { [peer] state in
            state.allOpenUploads.filter { $0.options.coordinator == peer }.map(\.id)
        }
        for upload in open where !live.contains(upload) {
            log.notice("aborting an orphaned upload", metadata: ["upload": "\(upload)"])
            try await driver.appendPersistently(
                .abortUpload(
                    upload, reason: "the daemon stopped, or lost the log, during the upload"),
                logger: log)
        }
    }

    /// Drops whose files are gone, and whose space the state still counts as used.
    var removedFiles: Set<DroppedShard> { removed.withLock(\.self) }

    /// Copies that are here, that the state does not list, and that their shards lack.
    var keptCopies: Set<ShardCopyID> { kept.withLock { $0 } }

    /// A kept copy has another name now.
    func noteRenewal(of copy: ShardCopyID, as renewed: ShardCopyID) {
        kept.withLock { kept in
            if kept.remove(copy) != nil { kept.insert(renewed) }
        }
    }

    /// They go once there are enough elsewhere, or a new one here.
    private func removeWhatWasKept() async throws {
        let copies = keptCopies
        guard !copies.isEmpty else { return }
        let needless = try await driver.read { [peer] state in
            copies.filter { !state.lacksCopy(of: $0.shard, on: peer) }
        }
        try await all(needless) { copy in
            kept.withLock { _ = $0.remove(copy) }
            try await removeUnlessNeeded(copy, lastClaim: store.lastClaim(on: copy))
        }
    }

    private func removeWhatIsLeft() async throws {
        try await all(left.withLock { $0 }) { copy, lastClaim in
            try await removeUnlessNeeded(copy, lastClaim: lastClaim)
        }
    }

    /// Does it with all items: one that fails must not keep the others.
    private func all<Item>(
        _ items: some Sequence<Item>, _ body: (Item) async throws -> Void
    ) async throws {
        var failure: (any Error)?
        for item in items {
            do {
                try await body(item)
            } catch {
                failure = error
            }
        }
        if let failure { throw failure }
    }

    /// Ends the claims on what uploads have brought, once they have ended.
    private func releaseWhatArrived() async throws {
        let uploads = received.uploads
        guard !uploads.isEmpty else { return }
        let ended = try await driver.read { state in
            uploads.filter { state.upload($0)?.isOpen != true }
        }
        // What is still arriving is refused at its end, and rings again then.
        for upload in ended where !received.isArriving(upload) {
            try await workers.run { [store] in
                try store.staging.remove(upload: upload.description)
            }
            try await all(received.forget(upload)) { try await release($0) }
        }
    }

    /// Ends the claim on a copy; its file goes unless the state lists it.
    func release(_ copy: ShardCopyID) async throws {
        guard let lastClaim = store.release(copy) else { return }
        try await removeUnlessNeeded(copy, lastClaim: lastClaim)
        try await removeReplaced(by: copy)
    }

    /// A copy that is proved under a later number than the listed one takes its place in the state; the former
    /// file is nobody's then.
    private func removeReplaced(by copy: ShardCopyID) async throws {
        // Most have no earlier one, and to look for others takes a while where there are many shards.
        let others = copy.generation > 0 ? store.unclaimedCopies(besides: copy) : [:]
        guard !others.isEmpty else { return }
        let isListed = try await driver.read { [peer] state in
            state.shard(copy.shard)?.copy(on: peer)?.generation == copy.generation
        }
        guard isListed else { return }
        try await all(others) { try await removeUnlessNeeded($0, lastClaim: $1) }
    }

    private func removeUnlessNeeded(_ copy: ShardCopyID, lastClaim: UInt64) async throws {
        left.withLock { $0[copy] = lastClaim }
        let isKept = keptCopies.contains(copy)
        let (isNeeded, isMissed) = try await driver.read { [peer] state in
            // What a removed peer has is judged when it is a member again.
            guard state.peer(peer) != nil else { return (true, false) }
            // One whose drop is pending goes with that, after the reads that have it open.
            let isNeeded =
                state.shard(copy.shard)?.copy(on: peer)?.generation == copy.generation
                || state.isDropPending(of: copy.shard, on: peer, above: copy.generation)
            // One that was to count again, and could not, waits for the next time.
            let isMissed =
                isKept
                ? state.lacksCopy(of: copy.shard, on: peer) : state.lacksGoodCopy(copy.shard)
            return (isNeeded, isMissed)
        }
        if !isNeeded, isMissed {
            // An upload that was to make it count has failed.
            kept.withLock { _ = $0.insert(copy) }
        } else if !isNeeded {
            try await workers.run { [store] in try store.removeUnheld(copy, lastClaim: lastClaim) }
        }
        left.withLock { _ = $0.removeValue(forKey: copy) }
        if isNeeded { wake() }
    }

    /// - Parameter isServing: Blocks can be found already.
    private func dropWhatIsNotNeeded(isServing: Bool) async throws {
        let read = store.rootsBeingRead
        let (drops, kept) = try await driver.read { [peer] state in
            let drops = state.pendingDrops(of: peer).map {
                (
                    DroppedShard(shard: $0.shard, generation: $0.generation),
                    isNeeded: state.isNeededByRoot($0.shard)
                )
            }
            return (drops, read.filter { state.root($0) != nil })
        }
        var failure: (any Error)?
        if isServing, !drops.isEmpty {
            // A root that was added again may have other shards now: they are to be found before the former ones go.
            do { try await makeReadable() } catch { failure = error }
        }
        for (drop, isNeeded) in drops {
            guard removing.withLock({ $0.insert(drop).inserted }) else { continue }
            do {
                // Who reads a pinned root needs nothing of what no root needs.
                let others = isNeeded ? [] : kept
                let isGoing = try await workers.run { [store, gone] in
                    try store.removeCopies(
                        of: drop.shard, droppedAs: drop.generation, besidesReadsOf: others
                    ) {
                        self.removed.withLock { _ = $0.insert(drop) }
                        gone.continuation.yield(drop)
                    }
                }
                if !isGoing { removing.withLock { _ = $0.remove(drop) } }
            } catch {
                // One that cannot be removed must not keep the others.
                removing.withLock { _ = $0.remove(drop) }
                failure = error
            }
        }
        // It may write, and a full disk must not prevent the start.
        try await tolerating { try await recorder.removeUnused() }
        if let failure { throw failure }
    }

    /// Tells the state that the space of dropped copies is free.
    private func confirm(_ drop: DroppedShard) async throws {
        // A refusal says that the state has forgotten the drop already, which is as good.
        try await driver.appendPersistently(
            .confirmDropped(peer, shard: drop.shard, generation: drop.generation), logger: log)
        removing.withLock { _ = $0.remove(drop) }
        removed.withLock { _ = $0.remove(drop) }
    }

    /// Runs apart from the other work, which the first pass over all records would delay.
    private func refreshRootRecords() async throws {
        var refreshed: LogIndex?
        while true {
            try await tolerating {
                let applied = driver.position.applied
                if applied != refreshed { try await recorder.refresh() }
                refreshed = applied
            }
            try await Task.sleep(for: Self.recordInterval)
        }
    }
}

/// Every file of a shard made before its drop number `generation`.
struct DroppedShard: Hashable {
    let shard: CID
    let generation: Int
}
