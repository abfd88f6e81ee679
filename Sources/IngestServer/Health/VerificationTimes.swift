import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import Synchronization

/// Finds the time since which every shard file of a root has been verified.
///
/// A scrub that has ended has verified all files of its holder that are older than its start, and a
/// file is verified when it is written. So the state needs no record of each verification.
final class VerificationTimes: Sendable {
    private static let cachedLayerLimit = 4096

    /// When the oldest shard of each layer was written; `nil` if unknown. Requests share it.
    private let writeTimes = Mutex<[UploadID: LogTime?]>([:])

    /// - Parameter scrubs: Those of the holders that are reachable, by their ID.
    func time(of root: RootRecord, scrubs: [String: ScrubProgress], in state: PinsetState)
        -> WallTime?
    {
        var assessor = RootAssessor(offline: [])
        let holders = assessor.condition(of: root, in: state).filesByHolder.keys
        let scrubbed = Self.oldest(
            holders.map { scrubs[$0.description]?.verifiedSinceMilliseconds })
        let written = Self.oldest(
            state.layers(of: root.upload).map { writeTime(of: $0, in: state) })
        let known = [scrubbed, written?.millisecondsSinceEpoch].compactMap(\.self)
        return known.max().map { WallTime(milliseconds: $0) }
    }

    private func writeTime(of layer: UploadID, in state: PinsetState) -> LogTime? {
        if let known = writeTimes.withLock({ $0[layer] }) { return known }
        let time = Self.oldest(
            state.shardCIDs(ofUpload: layer).map { cid in
                // After a repair or a move, the record has only the time of the newest file.
                let decision = state.shard(cid)?.decision
                return decision?.cause == nil ? decision?.logTime : nil
            })
        writeTimes.withLock { times in
            if times.count >= Self.cachedLayerLimit { times = [:] }
            times[layer] = .some(time)
        }
        return time
    }

    /// `nil` if one of the times is unknown.
    private static func oldest<Time: Comparable>(_ times: [Time?]) -> Time? {
        times.contains { $0 == nil } ? nil : times.compactMap(\.self).min()
    }
}
