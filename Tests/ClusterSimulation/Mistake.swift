/// A deliberate fault in the events or actions of a production workflow, or in one of its adapters.
/// The invariants must catch each one.
enum Mistake: String, CaseIterable, Sendable {
    case receiptBeforeSync
    case receiptBeforeName
    case forgetsMarker
    case forgetsStreamMarker
    case trustsStreams
    case forgesReceipt
    case sendsWrongFragment
    case appliesTwice
    case skipsCommand
    case savesWithoutRequests
    case confirmsBeforeRemoval
    case confirmsBeforeSync
    case forgetsDrops
    case dropsDuringReads
    case neverPublishes
    case releasesListedCopies
    case keepsUnlistedCopies
    case sweepsClaimedCopies
    case sweepsTooEarly
    case trustsFormerNames
    case leavesOrphans
    case skipsFence
    case abortsWaitingUploads
    case skipsReservation
    case writesBeyondReservation
    case acknowledgesBeforeSync
    case acknowledgesBeforeJournal
    case dropsJournalRecord
    case takesWrongOffset
    case answersBeforeCommit
    case commitsBeforeRecord
    case leavesStaging
    case neverBackfills
    case omitsReusedShard
    case neverExpires
    case removesOtherClaims
    case neverCompacts
    case compactionOmitsShard
    case compactionKeepsIndex
    case compactionWalksOneStack
    case mergeOmitsIndex
    case removesNeededShard
    case writesWithoutPosition
    case rejectsWithoutCatchUp
    case draftMergeOmitsFile
    case mergesWithoutGuard
    case keepsNewestCopy
    case commitOmitsWrite
    case editSkipsStrengthening
    case neverRepairs
    case neverRebuilds
    case repairIgnoresHosts
    case repairCrowdsHosts
    case reopensWithoutSweep
    case neverScrubs
    case forgetsToEndRepairs
    case dropsUnverified
    case retiresUnverified
    case trustsSwappedFragments
    case removesWithoutQuorum
    case leavesAtOnce
    case neverHandsOver
    case votesAfterLoss
    case believesOldLists
    case keepsFormerMember
    case staysAtVersion9
    case neverAdapts
    case acceptsWeakerPlacement
    case outageStopsWrites

    var explanation: String {
        switch self {
        case .receiptBeforeSync: "a receiver signs before its file is synced"
        case .receiptBeforeName: "a peer signs before the name of its file is synced"
        case .forgetsMarker: "a receiver writes no marker for a sealed shard"
        case .forgetsStreamMarker: "a receiver writes no marker for a stream"
        case .trustsStreams: "a receiver does not verify a stream"
        case .forgesReceipt: "a failed transfer is reported as stored"
        case .sendsWrongFragment: "every peer receives fragment 0"
        case .appliesTwice: "a peer applies a command twice"
        case .skipsCommand: "a peer skips a command"
        case .savesWithoutRequests: "a peer does not save the outcomes of requests"
        case .confirmsBeforeRemoval: "a drop is confirmed without deleting its file"
        case .confirmsBeforeSync: "a drop is confirmed before the deletion is synced"
        case .forgetsDrops: "dropped files are never deleted"
        case .dropsDuringReads: "a drop ignores the reads of a removed root"
        case .neverPublishes: "received shards never become readable"
        case .releasesListedCopies: "a released file is deleted although the state lists it"
        case .keepsUnlistedCopies: "a released file stays although the state does not list it"
        case .sweepsClaimedCopies: "startup deletes the files of open uploads"
        case .sweepsTooEarly:
            "startup deletes files before it aborts the previous process's uploads"
        case .trustsFormerNames: "startup does not sync the shard directory"
        case .leavesOrphans: "the uploads of a previous process stay open"
        case .skipsFence: "an upload is continued without fencing off its coordinator"
        case .abortsWaitingUploads:
            "the uploads of a lost coordinator are aborted despite their lease"
        case .skipsReservation: "a coordinator does not reserve its second shard"
        case .writesBeyondReservation: "a coordinator does not extend a reservation"
        case .acknowledgesBeforeSync: "an offset is acknowledged before the shard file is synced"
        case .acknowledgesBeforeJournal: "an offset is acknowledged before the journal has it"
        case .dropsJournalRecord: "a block is missing from the journal"
        case .takesWrongOffset: "a request with a wrong offset is accepted"
        case .answersBeforeCommit: "a root is returned without being committed"
        case .commitsBeforeRecord: "a root is committed before its record is written"
        case .leavesStaging: "an aborted upload keeps its staging files"
        case .neverBackfills: "missing indexes are not rebuilt"
        case .omitsReusedShard: "a version does not reference a shard that it reuses"
        case .neverExpires: "expired pins stay"
        case .removesOtherClaims: "removing a claim removes all claims on its root"
        case .neverCompacts: "compaction measures every block as live"
        case .compactionOmitsShard: "a compacted layout lacks one of its shards"
        case .compactionKeepsIndex: "a compacted layout keeps the old block locations"
        case .compactionWalksOneStack: "compaction walks only one of the stacks that list a layer"
        case .mergeOmitsIndex: "a merge omits the index of its newest layer"
        case .removesNeededShard: "an unreadable shard is removed from a stack that needs it"
        case .writesWithoutPosition: "a batch is accepted although its draft has changed"
        case .rejectsWithoutCatchUp: "a request to a draft is rejected by a peer that is behind"
        case .draftMergeOmitsFile: "a merged write lacks one of its files"
        case .mergesWithoutGuard: "drafts are merged during an outage, as in cluster version 9"
        case .keepsNewestCopy: "a version keeps the newest copy of a block, whatever it survives"
        case .commitOmitsWrite: "a commit removes a write that it has not applied"
        case .editSkipsStrengthening: "an edit that raises the redundancy does not wait for it"
        case .neverRepairs: "repair sends no replicas"
        case .neverRebuilds: "repair rebuilds no fragments"
        case .repairIgnoresHosts: "repair places replicas without regard to their hosts"
        case .repairCrowdsHosts: "repair moves fragments only between the disks of one host"
        case .reopensWithoutSweep: "a disk that returns is used without comparing it with the state"
        case .neverScrubs: "files are never scrubbed"
        case .forgetsToEndRepairs: "a failed repair keeps its reservation"
        case .dropsUnverified: "a replica is dropped without reading the remaining one"
        case .retiresUnverified: "a conversion drops the replicas without verifying the fragments"
        case .trustsSwappedFragments:
            "a fragment is rebuilt without checking its sources or its CID"
        case .removesWithoutQuorum: "a voter is removed although the others have no quorum"
        case .leavesAtOnce: "a removed peer exits while its vote is needed"
        case .neverHandsOver: "a removed peer keeps the leadership"
        case .votesAfterLoss: "a member that lost its data votes under its old ID"
        case .believesOldLists: "a member without data trusts a stale member list"
        case .keepsFormerMember: "a removed member keeps its etcd data"
        case .staysAtVersion9: "the default stays one replica, as in cluster version 9"
        case .neverAdapts: "automatic policies do not follow the growth of the cluster"
        case .acceptsWeakerPlacement: "a write beside a full server survives no server"
        case .outageStopsWrites: "a default code needs all of its fragments for a write"
        }
    }
}
