import Multiformats
import Pinset
import ShardPlanner

/// References shards of a base instead of storing their blocks again (RFC 0020).
extension CommitMachine {
    private static let pollInterval = Duration.milliseconds(200)
    private static let stallTimeout = Duration.seconds(60)

    mutating func reuse(_ reused: [CID], in state: PinsetState) throws(CommitError) -> [Action] {
        guard !reused.isEmpty else { return [] }
        if plan.quotaByteCount != nil {
            // An earlier session may have listed some of them already.
            let added = Set(reused).subtracting(state.shardCIDs(ofUpload: plan.upload))
            // The plan's source is the leader of a group, and the state's are all of its uploads.
            let options = state.upload(plan.upload)?.options ?? plan.options
            try checkQuota(
                adding: state.charge(ofShards: Array(added), addedWith: options), in: state)
        }
        let commands = Command.reusing(reused, in: plan.upload, from: shards.count)
        shards += reused
        phase = .awaitingRedundancy(shardCount: .max, stalledFor: .zero)
        return commands.map(Action.perform)
    }

    /// Repair raises the redundancy of reused shards. The upload waits while it makes progress.
    mutating func awaitRedundancy(
        previousCount: Int, stalledFor: Duration, in state: PinsetState
    ) throws(CommitError) -> [Action] {
        let count = state.awaitedShardCount(of: plan.upload)
        guard count > 0 else { return [] }
        let stalled = count < previousCount ? .zero : stalledFor + Self.pollInterval
        guard stalled < Self.stallTimeout else { throw .belowRedundancy(shardCount: count) }
        phase = .awaitingRedundancy(shardCount: count, stalledFor: stalled)
        return [.wait(Self.pollInterval)]
    }
}

extension Command {
    /// The commands that append existing shards to an upload, starting at shard `number`.
    static func reusing(_ shards: [CID], in upload: UploadID, from number: Int) -> [Command] {
        stride(from: 0, to: shards.count, by: PinsetState.sliceLimit).map { start in
            let slice = Array(shards[start...].prefix(PinsetState.sliceLimit))
            return .reuseShards(upload, from: number + start, shards: slice)
        }
    }
}
