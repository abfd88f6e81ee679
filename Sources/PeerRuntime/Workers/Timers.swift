/// Intervals of a peer's background jobs. They affect how soon it reacts, not what it decides.
package struct Timers: Sendable {
    /// Between checks for peers whose lease has expired.
    package var liveness: Duration = .seconds(3)
    /// Between scans for under-replicated shards.
    package var repair: Duration = .seconds(5)
    /// Before a failed repair is retried.
    package var repairRetry: Duration = .seconds(60)
    /// Before the next holder of a shard takes over its repair.
    package var repairTakeover: Duration = .seconds(600)
    /// Between checks for expired pins and abandoned uploads.
    package var housekeeping: Duration = .seconds(15)
    /// Without a change of members, before an automatic redundancy other than one replica is replaced.
    package var settle: Duration = .seconds(3600)
    /// Between measurements of free disk space.
    package var capacity: Duration = .seconds(10)
    /// Between checks whether the log needs a snapshot or a trim.
    package var history: Duration = .seconds(10)
    /// Between checks of etcd's membership.
    package var voters: Duration = .seconds(2)
    /// Before an etcd learner that has not caught up is removed.
    package var learnerTimeout: Duration = .seconds(30)
    /// Limit for connecting to another peer, including the TLS handshake.
    package var connect: Duration = .seconds(2)

    /// Between the writes that test a disk.
    package var diskProbe: Duration = .seconds(15)
    /// Without progress, before a disk is taken offline.
    package var diskTimeout: Duration = .seconds(30)
    /// Before a shard without a spool ends, although it is not full.
    package var openShard: Duration = .seconds(60)

    package init() {}

    /// Between the commands in which a holder confirms deleted files.
    package var dropConfirmation: Duration { min(.seconds(2), housekeeping / 7) }
    /// Between checks for disks that were added, or that have returned.
    package var diskScan: Duration { diskProbe / 5 }
    /// Without progress, before work avoids a disk where it has a choice.
    package var diskStall: Duration { diskTimeout / 6 }
    /// Over which the progress of a stream is compared with that of the others.
    package var streamCheck: Duration { openShard / 20 }
    /// Without a block, before a shard without a spool ends.
    package var idleShard: Duration { openShard / 4 }
    /// For which a shard without a spool waits for an unreachable holder that it needs.
    package var holderOutage: Duration { openShard / 3 }
    /// For which a holder keeps a partial file whose connection has broken.
    package var partialFile: Duration { openShard / 2 }
}
