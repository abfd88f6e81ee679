import ClusterCore
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardStorage

/// Performs the actions of `RepairWorkflow` on one holder.
struct SimulatedRepairLane: HolderAdapter {
    typealias Event = RepairWorkflow.Event
    private typealias Slot = RepairWorkflow.Slot

    let local: OpenHolder

    func respond(to action: RepairWorkflow.Action) async throws -> Event? {
        try local.checkIsOpen()
        if let forged = world.mistake?.response(to: action) { return forged }
        var action = action
        if let mistake = world.mistake {
            guard let altered = mistake.alter(action, in: peer.state) else {
                return .failed(TransferFailure(mistake.explanation))
            }
            action = altered
        }
        do {
            return try await attempt { try await perform(action) }.get()
        } catch let failure as TransferFailure {
            return .failed(failure)
        } catch let failure as Failure {
            return .failed(TransferFailure(world.isTraced ? "\(failure)" : ""))
        }
    }

    private func perform(_ action: RepairWorkflow.Action) async throws -> Event? {
        switch action {
        case .catchUp: try await daemon.catchUp()
        case .begin:
            let upload = world.makeUploadID()
            daemon.liveUploads.insert(upload)
            local.repairs.insert(upload)
            return .began(upload)
        case .perform(let command): return .applied(try await propose(command, untilKnown: false))
        case .settle(let command): return .applied(try await propose(command, untilKnown: true))
        case .send(let copy, let target, let slot):
            guard try await isIntact(copy) else { throw Failure.corrupt }
            return .stored(try await store(slot.file, on: target.peer, slot))
        case .assemble(let slot):
            _ = try await daemon.reader.blocks(of: slot.file.cid)
            return .stored(try await store(slot.file, on: holder.id, slot))
        case .rebuild(_, let sources, let slot), .decode(let sources, let slot):
            let isCorrect = try await decode(sources)
            return .stored(try await store(slot.file, isCorrect: isCorrect, on: holder.id, slot))
        case .encode(let copy, let code, let targets, let slot):
            return .encoded(try await encode(copy, as: code, on: targets, slot))
        case .adopt(let kept, let generation, let slot):
            let copy = try await local.store.renew(kept, generation: generation)
            local.reconciler.notify(.renamed(kept, to: copy))
            local.intake.keep(copy, at: Place(upload: slot.upload, number: 0))
            world.count(.adoptedFile)
            return .stored(holder.receipt(for: slot.file, generation: generation))
        case .inspect(let copy):
            return .verified(isIntact: try await local.scrubber.inspect(copy))
        case .inspectKept(let copy, _): return .verified(isIntact: try await isIntact(copy))
        case .verify(let sources): guard try await decode(sources) else { throw Failure.corrupt }
        case .name: preconditionFailure("only a recovery creates placeholders")
        case .pace: try await tasks.sleep(world.random(1...100), "repair budget")
        case .end(let upload):
            if world.mistake != .forgetsToEndRepairs { daemon.unregister(upload) }
            return nil
        case .suspect(let copy):
            if holder.disk.files[copy] != nil { local.store.suspects.insert(copy) }
            return nil
        case .report(let report):
            count(report)
            return nil
        }
        return .done
    }

    private func propose(_ command: Command, untilKnown: Bool) async throws -> Outcome {
        world.provokeCrash(of: peer)
        return try await daemon.perform(command, untilKnown: untilKnown)
    }

    private func isIntact(_ copy: ShardCopyID) async throws -> Bool {
        try await local.disk("read a file")
        return holder.disk.files[copy]?.isIntact == true
    }

    /// - Returns: Whether the k fragments that were accepted give the right bytes.
    private func decode(_ sources: FragmentSources) async throws -> Bool {
        var accepted: [Int: SimulatedDisk.File] = [:]
        for source in sources.candidates where accepted[source.number] == nil {
            guard let file = try await daemon.reader.fetch(source.fragment, from: source.holder),
                file.isIntact
                    || (file.damage == .swapped && world.mistake == .trustsSwappedFragments)
            else { continue }
            accepted[source.number] = file
            if accepted.count == sources.scheme.dataCount {
                return accepted.values.allSatisfy(\.isIntact)
            }
        }
        throw Failure.rejected("too few fragments are readable")
    }

    private func encode(
        _ copy: ShardCopyID, as code: FragmentCode, on targets: [PeerRecord], _ slot: Slot
    ) async throws -> CodedShard {
        guard try await isIntact(copy) else { throw Failure.corrupt }
        let fragments = Content.fragments(of: slot.file, code)
        var receipts: [Receipt] = []
        for (fragment, target) in zip(fragments, targets) {
            world.provokeCrash(of: peer)
            let receipt = try await store(fragment, on: target.peer, slot)
            receipts.append(receipt)
        }
        return CodedShard(
            shard: slot.file, fragments: fragments, format: code.format, receipts: receipts)
    }

    private func store(
        _ file: ShardDescription, isCorrect: Bool = true, on target: PeerID, _ slot: Slot
    ) async throws -> Receipt {
        try local.checkIsOpen()
        let body = Promise<SimulatedIntake.Body>(isCorrect ? .complete(file) : .corrupt(file))
        let result = try await attempt {
            try await daemon.intake.send(
                body, as: .archive(shard: file.cid, blockCount: file.blockCount),
                at: Place(upload: slot.upload, number: 0),
                to: target, allocationVersion: slot.allocationVersion,
                minimumIndex: slot.minimumIndex)
        }
        if case .failure = result, target != holder.id {
            throw TransferFailure("the transfer failed", target: target, isTransient: true)
        }
        return try result.get()
    }

    private func count(_ report: RepairWorkflow.Report) {
        switch report {
        case .completed(.replicate, _): world.count(.repairedReplica)
        case .completed(.rebuild, _): world.count(.rebuiltFragment)
        case .completed(.move, _): world.count(.movedFile)
        case .completed(.relocate(let relocation), _):
            world.count(relocation.cause.kind == .spread ? .spreadFile : .reallocatedFile)
        case .completed(.encode, _): world.count(.encodedShard)
        case .completed(.decode, _): world.count(.decodedShard)
        default: break
        }
    }
}
