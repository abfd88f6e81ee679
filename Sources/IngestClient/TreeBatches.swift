import Importer
import IngestAPI
import Multiformats

/// A unit of work in a walk of a tree: it reads some blocks, and they lead to further steps.
package protocol TreeStep: Sendable {
    /// At most `BlockList.itemLimit`.
    var needs: [BlockList.Item] { get }

    /// It has no side effects, because it also runs for steps that the walk will skip.
    ///
    /// - Parameter parts: One for each of `needs`. Complete blocks have been verified.
    func children(_ parts: [BlockList.Part]) throws -> [Self]
}

/// Reads the blocks of a depth-first walk with one request for many steps of a level (RFC 0062).
///
/// The children of all steps of a response form the groups of the next level. A request therefore
/// spans directories, and memory holds the children of about one response for each level.
package struct TreeBatches: Sendable {
    /// Returns a verified block that needs no request.
    typealias LocalBlocks = @Sendable (CID) -> [UInt8]?
    /// `nil` for a block that must be requested alone.
    private typealias Response = Result<BlockList.Part, VerificationError>?

    /// Transferring this much costs about as much as one request.
    static let smallByteCount: UInt64 = 4096

    private let supply: any BlockListSupply
    var local: LocalBlocks = { _ in nil }

    package init(_ supply: any BlockListSupply) { self.supply = supply }

    /// Visits the steps and their descendants depth first.
    ///
    /// - Parameters:
    ///   - recover: Receives the error of a step whose blocks cannot be read or decoded.
    ///   - visit: Receives the steps that need no block, which are the results of the walk.
    package func walk<Step: TreeStep>(
        _ steps: [Step], recover: (Step, any Error) throws -> Void = { _, error in throw error },
        visit: (Step) throws -> Void
    ) async throws {
        var stack = Array(PendingStep.grouping(steps).reversed())
        while let pending = stack.popLast() {
            guard pending.place != nil else {
                try visit(pending.step)
                continue
            }
            try Task.checkCancellation()
            do {
                stack += try await open(pending).children.get().reversed()
            } catch {
                try recover(pending.step, error)
            }
        }
    }

    /// Reads the blocks of a step, together with those of its group. Calls may be concurrent and in
    /// any order, and can be repeated after an error.
    func open<Step>(_ pending: PendingStep<Step>) async throws -> OpenedStep<Step> {
        guard let (group, index) = pending.place else { return try await openAlone(pending.step) }
        if !group.isLoaded(index), !isLocal(pending.step) {
            try await group.turn.withUnits(1) {
                while let indices = group.nextIndices(reaching: index) {
                    try await load(indices, of: group)
                }
            }
        }
        if let opened = group.take(index) { return try opened.get() }
        return try await openAlone(pending.step)
    }

    // MARK: Groups

    /// Loads the first of these steps, and as many others as the response covers.
    private func load<Step>(_ indices: [Int], of group: StepGroup<Step>) async throws {
        let wanted = indices.filter { !isLocal(group.steps[$0]) }
        guard let first = wanted.first else { return group.add([:], upTo: group.steps.count) }
        let responses = try await request(
            wanted.flatMap { group.steps[$0].needs }, including: group.steps[first].needs)
        var loaded: [(index: Int, parts: [BlockList.Part])] = []
        var results: [Int: StepGroup<Step>.Loaded] = [:]
        var end = first
        var cost = 0
        // Many steps may need the same block, so the response does not bound their children.
        for index in wanted where cost < StepGroup<Step>.costLimit {
            let needs = group.steps[index].needs
            let found = needs.compactMap { responses[$0] }
            guard found.count == needs.count else { break }
            end = index + 1
            do {
                let parts = try found.compactMap { try $0?.get() }
                guard parts.count == needs.count else { continue }
                loaded.append((index, parts))
                cost += StepGroup<Step>.cost(of: parts)
            } catch {
                results[index] = .failure(error)
            }
        }
        let opened = OpenedStep.expanding(loaded.map { (group.steps[$0.index], $0.parts) })
        for (step, result) in zip(loaded, opened) { results[step.index] = .success(result) }
        group.add(results, upTo: end)
    }

    /// Requests each distinct item once, and stops after the response that completes `required`.
    private func request(_ items: [BlockList.Item], including required: [BlockList.Item])
        async throws -> [BlockList.Item: Response]
    {
        var responses: [BlockList.Item: Response] = [:]
        var seen: Set<BlockList.Item> = []
        var missing: [BlockList.Item] = []
        for item in items where seen.insert(item).inserted {
            if let block = item.cid.identityData {
                responses.updateValue(.success(.block(block)), forKey: item)
            } else {
                missing.append(item)
            }
        }
        while required.contains(where: { responses.index(forKey: $0) == nil }) {
            let parts = try await supply.parts(missing)
            for (item, part) in zip(missing, parts) {
                let response = try part.map { try Self.verified($0, for: item.cid) }
                responses.updateValue(response, forKey: item)
            }
            missing.removeFirst(parts.count)
        }
        return responses
    }

    // MARK: Single steps

    private func openAlone<Step: TreeStep>(_ step: Step) async throws -> OpenedStep<Step> {
        var parts: [BlockList.Part] = []
        for item in step.needs { parts.append(try await loadAlone(item)) }
        return OpenedStep.expanding([(step, parts)])[0]
    }

    private func loadAlone(_ item: BlockList.Item) async throws -> BlockList.Part {
        let cid = item.cid
        if let block = cid.identityData ?? local(cid) { return .block(block) }
        if item.leafExtent != .complete, let prefix = await supply.prefix(of: cid),
            UnixFSNode.describeLeaf(prefix: prefix) != nil
        {
            return .leaf(prefix: prefix)
        }
        let block = try await supply.block(cid)
        return try Self.verified(.block(block), for: cid).get()
    }

    private func isLocal(_ step: some TreeStep) -> Bool {
        step.needs.allSatisfy { local($0.cid) != nil }
    }

    private static func verified(_ part: BlockList.Part, for cid: CID) throws
        -> Result<BlockList.Part, VerificationError>
    {
        guard case .block(let block) = part else { return .success(part) }
        let isIntact = try block.withUnsafeBytes { try BlockVerifier().verify(cid, $0) }
        return isIntact ? .success(part) : .failure(.wrongBytes(cid))
    }
}

extension BlockList.Item {
    /// The first block of an entry, without the content of a file that has only this block.
    ///
    /// The service's claim that a block is a leaf cannot be verified. It is accepted only if the
    /// link's size allows for it.
    package init(_ cid: CID, tsize: UInt64, ofLeaf extent: BlockList.LeafExtent) {
        self.init(cid, ofLeaf: tsize <= CARReader.maximumBlockByteCount ? extent : .complete)
    }

    /// Like `init(_:tsize:ofLeaf:)`, but a small leaf is downloaded and so verified.
    package init(_ cid: CID, tsize: UInt64, ofLargeLeaf extent: BlockList.LeafExtent) {
        self.init(
            cid, tsize: tsize, ofLeaf: tsize > TreeBatches.smallByteCount ? extent : .complete)
    }
}
