import Pinset
import ShardPlanner
import ShardStorage

extension PinsetState {
    /// Commands that repeat the commits which root records prove and a recovered state has missed,
    /// the oldest first.
    ///
    /// This serves the records that `MissedWrites` has not seen, such as those of a peer that joins
    /// later. Only the record of a flat layout has all that its command needs, and the state refuses
    /// that if it has also missed the seal of a shard. Other writes are reported as unrecovered.
    func commits(provenBy files: [RootRecordFile]) -> [Command] {
        let proven = files.compactMap { file -> (time: LogTime, command: Command)? in
            guard let upload = upload(file.upload), upload.isWritable,
                upload.options.purpose == .content, let pin = file.sequenced?.pin,
                pin.removedUntil == nil,
                let layout = pin.record.layouts.first(where: { $0.upload == upload.id })
            else { return nil }
            var commit = file.commit
            let isOwnRedundancy =
                pin.record.options.policy.redundancy == upload.options.policy.redundancy
            commit.intent = AddIntent(
                isAdmin: false, setsReplicationMin: isOwnRedundancy,
                setsReplicationMax: isOwnRedundancy,
                hasOnlyReachableBlocks: layout.hasOnlyReachableBlocks)
            (commit.liveByteCount, commit.fileCount) = (layout.liveByteCount, pin.record.fileCount)
            return (pin.record.pinnedAt, .commitUpload(upload.id, commit))
        }
        return proven.sorted { $0.time < $1.time }.map(\.command)
    }
}
