import Multiformats
import Pinset
import ShardPlanner

/// Prepares the replacements of a round, and keeps them current until the switch.
///
/// Edits continue while the replacements are written. Only the work that they have added meanwhile
/// is done with the edits of the affected datasets paused.
extension CompactionMachine {
    /// Bounds the attempts of one round to catch up with concurrent changes.
    private static let catchUpLimit = 6

    /// The action that follows once the live blocks are copied.
    mutating func prepareSwitch(_ round: inout Round, in state: PinsetState) -> Action {
        if let next = round.unstaged { return .relocate(next) }
        guard round.currentLayouts(in: state) == round.layouts, round.isIntact(in: state),
            state.uploads(keeping: round.retiring, besides: round.replacements).isEmpty
        else { return catchUp(&round, in: state) }
        guard state.keepsProtection(replacing: round.retiring, with: round.written) else {
            totals.postponedShardCount += round.shards.count
            return fail(round)
        }
        let stacks = Set(round.layouts.flatMap(\.stacks))
        let flat = round.layouts.filter(\.stacks.isEmpty).map(\.root)
        round.roots = Set(flat + stacks.compactMap { state.versionStack($0)?.root }).sorted()
        return .settle(command(completing: round))
    }

    mutating func stage(_ round: inout Round, using used: Set<CID>, in state: PinsetState) -> Action
    {
        guard let layout = round.unstaged else { preconditionFailure("no layout was relocated") }
        guard state.isLasting(layout.upload) else { return catchUp(&round, in: state) }
        var options = UploadOptions(policy: layout.policy, coordinator: coordinator)
        if layout.stacks.isEmpty {
            options.base = layout.upload
        } else {
            options.sources = [layout.upload]
        }
        var unlisted = used
        let shards = (state.shardCIDs(ofUpload: layout.upload) + round.written).filter {
            unlisted.remove($0) != nil
        }
        guard unlisted.isEmpty else { return fail(round) }
        return .stage(layout, options, shards: shards)
    }

    /// Continues after the users of the shards have changed, or fails if waiting cannot help.
    mutating func catchUp(_ round: inout Round, in state: PinsetState) -> Action {
        let users = state.users(of: round.retiring.compactMap(state.shard))
        // The versions were deleted, or another peer has compacted them.
        guard !users.isEmpty else { return fail(round) }
        let layouts = round.currentLayouts(in: state)
        let uploads = state.uploads(keeping: round.retiring, besides: round.replacements)
        // Of two compactions that wait for each other, the later one gives up.
        let start = round.replacements.compactMap { state.upload($0)?.openedIndex }.min()
        let mustYield = uploads.contains { upload in
            guard upload.options.purpose == .compaction else { return !upload.options.isBrief }
            return start.map { upload.openedIndex < $0 } ?? false
        }
        round.catchUpCount += 1
        guard round.catchUpCount <= Self.catchUpLimit, layouts.count == users.count, !mustYield,
            round.isIntact(in: state)
        else {
            totals.outdatedRoundCount += 1
            return fail(round)
        }
        // Most of the versions that were added so far can be examined while edits continue.
        if round.catchUpCount == 1, layouts != round.layouts { return recheck(&round, in: state) }
        let datasets = state.datasets(of: layouts).filter { round.paused.insert($0.id).inserted }
        let pauses = datasets.map {
            UploadOptions(pausingEditsOf: $0, policy: layouts[0].policy, coordinator: coordinator)
        }
        return .pauseEdits(pauses, shards: round.retiring)
    }

    /// Adopts the current users of the shards.
    mutating func recheck(_ round: inout Round, in state: PinsetState) -> Action {
        let current = round.currentLayouts(in: state)
        guard !current.isEmpty else { return fail(round) }
        let known = Dictionary(uniqueKeysWithValues: round.layouts.map { ($0.upload, $0) })
        let kept = current.filter { known[$0.upload]?.hasSameReplacement(as: $0) == true }
        let obsolete = Set(round.staged.keys).subtracting(kept.map(\.upload))
        round.layouts = current
        return .recheck(current, obsolete: obsolete)
    }

    private func command(completing round: Round) -> Command {
        var (flat, layers) = ([LayoutSwitch](), [LayerSwitch]())
        for old in round.layouts {
            guard let new = round.staged[old.upload] else { continue }
            guard !old.stacks.isEmpty else {
                flat.append(new)
                continue
            }
            layers.append(
                LayerSwitch(
                    upload: new.upload, root: old.root, shardCount: new.shardCount,
                    holders: old.stacks))
        }
        guard !layers.isEmpty else { return .switchLayouts(flat, retiring: round.retiring) }
        return .catalog(.switchLayers(layers, layouts: flat, retiring: round.retiring))
    }
}

extension CompactionMachine.Round {
    /// Whether every shard still has a user. The copies of another's blocks would be garbage.
    fileprivate func isIntact(in state: PinsetState) -> Bool {
        cids.allSatisfy { cid in
            state.shard(cid)?.uses.contains { state.isLasting($0.upload) } == true
        }
    }
}

extension CompactionMachine.Layout {
    fileprivate func hasSameReplacement(as other: Self) -> Bool {
        root == other.root && policy == other.policy && stacks.isEmpty == other.stacks.isEmpty
    }
}

extension PinsetState {
    /// The open uploads that prevent the deletion of some shards, ascending.
    package func uploads(keeping shards: [CID], besides own: Set<UploadID>) -> [UploadRecord] {
        let users = Set(shards.compactMap(shard).flatMap { $0.uses.map(\.upload) })
        return openUploads(keeping: users).filter { !own.contains($0.id) }
    }

    fileprivate func datasets(of layouts: [CompactionMachine.Layout]) -> [Dataset] {
        let holders = Set(layouts.flatMap { self.holders(ofLayer: $0.upload) })
        let claims = holders.compactMap { holder($0)?.root }.flatMap { self.claims(on: $0) }
        let drafts = holders.compactMap { holder($0)?.draft?.dataset }
        return Set(claims.compactMap(\.version?.dataset) + drafts).sorted().compactMap {
            dataset($0)
        }
    }
}
