import ClusterCore
import PeerRuntime
import ShardReading

/// Creates the parts of a daemon that read, write and merge drafts.
package struct DraftServices: Sendable {
    package let reader: DraftReader
    package let writer: DraftWriter
    /// Writes wait until these run.
    package let workers: [any BackgroundWorker]

    /// - Parameter interval: Between the merge worker's examinations of all drafts.
    package init(
        _ peer: CommitEnvironment, reader blocks: BlockReader,
        interval: Duration = Timers().housekeeping
    ) {
        reader = DraftReader(peer, blocks: blocks)
        writer = DraftWriter(reader: reader)
        workers = [writer, DraftMerger(reader: reader, interval: interval)]
    }
}
