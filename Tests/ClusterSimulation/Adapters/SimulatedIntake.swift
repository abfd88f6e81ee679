import ClusterCore
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardStorage

/// Receives files under `IntakeRules`, and keeps them claimed until their upload ends.
final class SimulatedIntake: HolderAdapter {
    /// The end of a transfer's body.
    enum Body {
        case complete(ShardDescription)
        /// The bytes do not match the CID.
        case corrupt(ShardDescription)
        case interrupted
    }

    private struct Incoming {
        let transfer: ShardTransfer
        let body = Promise<Body>()
        let exit = Promise<Bool>()
    }

    private static let idleTimeout = 8000

    unowned let local: OpenHolder
    private var claimed: [Place: [ShardCopyID]] = [:]
    private var incoming: [Place: Incoming] = [:]

    init(_ local: OpenHolder) { self.local = local }

    /// Uploads with a marker or a claim, and no transfer in progress.
    var idleUploads: Set<UploadID> {
        Set(claimed.keys.map(\.upload)).subtracting(incoming.keys.map(\.upload))
    }

    var uploads: Set<UploadID> { Set(claimed.keys.map(\.upload)) }

    func loadMarkers() {
        for (place, shard) in holder.disk.markers {
            let copies = world.mistake == .sweepsClaimedCopies ? [] : holder.disk.copies(of: shard)
            for copy in copies { local.store.claim(copy) }
            claimed[place] = copies
        }
    }

    func writeMarker(_ shard: CID, at place: Place) async throws {
        try await local.disk("write a marker", needsSpace: true)
        holder.disk.markers[place] = shard
        if claimed[place] == nil { claimed[place] = [] }
    }

    func newestCopy(at place: Place) -> ShardCopyID? {
        claimed[place]?.max { $0.generation < $1.generation }
    }

    /// Takes over a claim.
    func keep(_ copy: ShardCopyID, at place: Place) {
        if claimed[place, default: []].contains(copy) {
            local.store.unclaim(copy)
        } else {
            claimed[place, default: []].append(copy)
        }
        local.reconciler.wake()
    }

    /// Removes the markers of an upload and returns its claims.
    func forget(_ upload: UploadID) -> [ShardCopyID] {
        let places = claimed.keys.filter { $0.upload == upload && incoming[$0] == nil }.sorted()
        for place in places { holder.disk.markers[place] = nil }
        return places.flatMap { claimed.removeValue(forKey: $0) ?? [] }
    }

    /// Sends a file to the intake of any holder, including this one.
    func send(
        _ body: Promise<Body>, as framing: ShardFraming, at place: Place, to target: PeerID,
        allocationVersion: Int, minimumIndex: LogIndex
    ) async throws -> Receipt {
        let transfer = ShardTransfer(
            upload: place.upload, number: place.number, framing: framing,
            allocationVersion: allocationVersion,
            attempt: UInt64(world.now),
            minimumIndex: minimumIndex)
        return try await daemon.call(holder: target, "transfer") {
            try await $0.intake.take(transfer, body, at: place)
        }
    }

    private func take(_ transfer: ShardTransfer, _ body: Promise<Body>, at place: Place)
        async throws -> Receipt
    {
        try await daemon.catchUp(to: transfer.minimumIndex)
        try local.checkIsOpen()
        _ = try IntakeRules.admit(transfer, on: holder.id, in: peer.state)
        if let other = incoming[place] { try IntakeRules.checkSupersedes(transfer, other.transfer) }
        let current = Incoming(transfer: transfer)
        body.observe { current.body.resolve($0) }
        defer {
            if incoming[place]?.exit === current.exit { incoming[place] = nil }
            current.exit.resolve(true)
            local.reconciler.wake()
        }
        if let previous = incoming.updateValue(current, forKey: place) {
            world.count(.supersededTransfer)
            previous.body.resolve(.interrupted)
            _ = try await tasks.wait(for: previous.exit)
        }
        if let shard = transfer.framing.shard, world.mistake != .forgetsMarker {
            try await writeMarker(shard, at: place)
        }
        let (shard, file) = try await receive(current)
        if transfer.framing == .stream, world.mistake != .forgetsStreamMarker {
            try await writeMarker(shard.cid, at: place)
        }
        let copy = try await install(file, of: shard.cid)
        let outdated = claimed[place, default: []].filter {
            $0.shard != copy.shard || $0.generation < copy.generation
        }
        claimed[place]?.removeAll { outdated.contains($0) }
        keep(copy, at: place)
        for previous in outdated { try await local.reconciler.release(previous) }
        world.provokeCrash(of: peer)
        return holder.receipt(for: shard, generation: copy.generation)
    }

    private func receive(_ incoming: Incoming) async throws -> (
        ShardDescription, SimulatedDisk.File
    ) {
        var file = SimulatedDisk.File(
            isCorrect: !world.mishap(2), isSynced: world.mistake != .receiptBeforeSync)
        let shard: ShardDescription
        switch try await tasks.wait(for: incoming.body, timeout: Self.idleTimeout) {
        case .interrupted: throw Failure.cancelled
        case .complete(let sent): shard = sent
        case .corrupt(let sent):
            shard = sent
            file.isCorrect = false
            if world.mistake == .trustsSwappedFragments { return (shard, file) }
        }
        let transfer = incoming.transfer
        let isTrusted = world.mistake == .trustsStreams && transfer.framing == .stream
        guard file.isCorrect || isTrusted else { throw Failure.corrupt }
        if try IntakeRules.reservedByteCount(for: transfer, on: holder.id, in: peer.state)
            < shard.fileByteCount
        {
            try await daemon.catchUp()
        }
        try await local.disk("write a file", needsSpace: true)
        if try IntakeRules.reservedByteCount(for: transfer, on: holder.id, in: peer.state)
            < shard.fileByteCount
        {
            throw Failure.rejected("the file exceeds its reservation")
        }
        return (shard, file)
    }

    private func install(_ file: SimulatedDisk.File, of shard: CID) async throws -> ShardCopyID {
        let copy = ShardCopyID(
            shard: shard, generation: peer.state.generationToStore(ofShard: shard, on: holder.id))
        try await local.store.install(file, as: copy, from: nil)
        guard let generation = IntakeRules.renewal(of: copy, on: holder.id, in: peer.state) else {
            return copy
        }
        let result = try await attempt {
            try await local.reconciler.renewClaim(on: copy, generation: generation)
        }
        if case .failure = result { try await local.reconciler.release(copy) }
        return try result.get()
    }
}
