import Multiformats
import Pinset
import ShardPlanner

extension CompactionMachine {
    package struct Request: Equatable, Sendable {
        /// Rewrites every shard that has a dead block, not only those less than half live.
        package let purgesAll: Bool
        package let isDryRun: Bool
        /// Limits the pass to these shards' layouts and earlier unfinished work; `nil` for all.
        package let changedShards: Set<CID>?

        package init(
            purgesAll: Bool = false, isDryRun: Bool = false, changedShards: Set<CID>? = nil
        ) {
            self.purgesAll = purgesAll
            self.isDryRun = isDryRun
            self.changedShards = changedShards
        }
    }

    /// The results of a pass. Byte counts are block bytes of one replica.
    package struct Totals: Equatable, Sendable {
        package var shardCount = 0
        package var copiedByteCount = 0
        package var reclaimedByteCount = 0
        /// Shards that were skipped because an upload uses them or a version needs repair.
        package var postponedShardCount = 0
    }

    /// A layout that uses only some of the blocks in its shards.
    package struct Layout: Equatable, Sendable {
        package let root: CID
        package let upload: UploadID
        package let liveByteCount: Int
        let options: UploadOptions
    }

    /// The blocks of a shard that at least one layout uses.
    package struct Usage: Equatable, Sendable {
        package var liveByteCount: Int
        package var largestBlockByteCount: Int

        package init(liveByteCount: Int = 0, largestBlockByteCount: Int = 0) {
            self.liveByteCount = liveByteCount
            self.largestBlockByteCount = largestBlockByteCount
        }
    }

    package enum Event: Equatable, Sendable {
        /// Valid when the previous step returned no action.
        case start(Request)
        /// In the order of the measured shards.
        case measured([Usage])
        case rewritten([CID])
        /// All shards that the relocated index refers to.
        case relocated(Set<CID>)
        case staged(LayoutSwitch)
        case done
        /// Answers any action except `endRound`.
        case failed
    }

    package enum Action: Equatable, Sendable {
        /// Finds the live blocks of shards in the layouts' indexes. Answered by `measured`.
        case measure([CID], layouts: [Layout])
        /// Opens an upload, copies the live blocks into it and seals it. Answered by `rewritten`.
        case rewrite([CID], UploadOptions)
        /// Builds the layout's index with the new block positions. Answered by `relocated`.
        case relocate(Layout)
        /// Opens the layout's replacement, which reuses `shards`, and attaches the relocated index.
        /// Answered by `staged`.
        case stage(Layout, UploadOptions, shards: [CID])
        /// Answered by `done`.
        case settle(Command)
        /// Writes the root records. Answered by `done`.
        case recordRoots([CID])
        /// Aborts the upload of `rewrite`, and the replacements unless they were switched in.
        /// Answered by `done`.
        case endRound(isSwitched: Bool)
    }
}
