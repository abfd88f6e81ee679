import Pinset

/// What a run was made of.
struct Counts: CustomStringConvertible {
    /// What never happens is not checked, so in many runs each of these must.
    enum Kind: String, CaseIterable {
        case event, crash, powerCut, lateCommand, cutLink, fullDisk
        case commit, resumedUpload, suspendedUpload, abandonedUpload, refusedUpload
        case continuedUpload, fencedUpload, expiredUpload, releasedReservations
        case extendedReservation, reallocatedShard, streamedFile, supersededTransfer
        case shardWithoutSpool, continuedStream, rebuiltFromHolders, lostOpenShard
        case renewedFile, droppedFile, postponedDrop, damagedReplica, damagedFragment, foundDamage
        case repairedReplica, rebuiltFragment, movedFile, adoptedFile
        case changedLabel, spreadFile, reallocatedFile, confirmedLayout
        case codedShard, encodedShard, decodedShard, retiredForm, read, degradedRead
        case attachedIndex, backfilledIndex, reusedShards, compaction
        case stack, mergedLayers, compactedStacks, removedLostShard, joinedShards
        case draftWrite, sharedBatch, draftConflict, rewrittenBatch, draftMerge, mergeByWriter
        case writeWithSeal, usedSpare, expiredSpare
        case draftCommit, edit, repeatedEdit, strengthenedEdit, deferredPolicy, internalWrite
        case unpin, expiry, restoredRoot, updatedPin
        case claimedRoot, updatedClaim, removedClaim, restoredClaim, addedTag, changedDataset
        case rootWithSeveralPolicies
        case election, voterStep, join, removedPeer, returnedPeer, lostPeer, foundPeer, lostEtcd
        case freedPeer
        case offlineDisk, emptiedDisk, addedDisk, retiredDisk, removedDisk, mergedPeer
        case codedWithServerDown, batchedLosses, fullServer, releasedProtection, movedBlock,
            chosenCopy
        case protectedFromDisk, protectedFromServer, refusedWeakerPlacement, writeDuringOutage
        case adaptedPolicy, grownShard, postponedGrowth, triedWithoutDisk, triedWithoutServer
        case triedWithFullServer
    }

    private var values: [Kind: Int] = [:]

    subscript(kind: Kind) -> Int { values[kind, default: 0] }

    mutating func add(_ kind: Kind) { values[kind, default: 0] += 1 }

    static func += (left: inout Counts, right: Counts) {
        left.values.merge(right.values, uniquingKeysWith: +)
    }

    /// One seed in some hundreds comes to these.
    private static let rare: Set<Kind> = [.freedPeer, .adoptedFile, .lostOpenShard]

    /// What has not happened once in many runs.
    var missing: [Kind] { Kind.allCases.filter { self[$0] == 0 && !Self.rare.contains($0) } }

    var description: String {
        Kind.allCases.map { "\(self[$0]) \($0.rawValue)" }.joined(separator: ", ")
    }
}

extension Counts.Kind {
    init?(_ command: Command) {
        switch command {
        case .commitUpload(_, let commit) where commit.composition?.sharesLayers == true:
            self = .stack
        case .commitUpload: self = .commit
        case .lease(.releaseReservations): self = .releasedReservations
        case .extendReservation: self = .extendedReservation
        case .reallocateShard: self = .reallocatedShard
        case .confirmDropped: self = .droppedFile
        case .markDamaged: self = .foundDamage
        case .sealFragments: self = .codedShard
        case .retireForms: self = .retiredForm
        case .attachIndex: self = .attachedIndex
        case .reuseShards: self = .reusedShards
        case .switchLayouts: self = .compaction
        case .catalog(.switchLayers(let switches, _, _)) where switches.first?.holders == nil:
            self = .mergedLayers
        case .catalog(.switchLayers(_, _, let retiring)) where !retiring.isEmpty:
            self = .compactedStacks
        case .catalog(.writeDraft): self = .draftWrite
        case .catalog(.mergeDraft): self = .draftMerge
        case .unpin, .removeRoot: self = .unpin
        case .expirePins: self = .expiry
        case .restoreRoot: self = .restoredRoot
        case .confirmLayout: self = .confirmedLayout
        case .updatePin: self = .updatedPin
        case .catalog(.claimRoot): self = .claimedRoot
        case .catalog(.updateClaims): self = .updatedClaim
        case .catalog(.removeClaims), .catalog(.removeDataset): self = .removedClaim
        case .catalog(.restoreClaims): self = .restoredClaim
        case .catalog(.addTag): self = .addedTag
        case .catalog(.changeDataset): self = .changedDataset
        case .catalog(.adaptRedundancy): self = .adaptedPolicy
        case .forgetPeer: self = .removedPeer
        case .disk(.remove): self = .removedDisk
        case .disk(.markDamaged): self = .batchedLosses
        default: return nil
        }
    }
}
