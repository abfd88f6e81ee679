import Pinset
import ShardPlanner

/// What the oracle knows about resumable uploads, independently of the state.
struct HandoverOracle {
    /// Each upload that another one has continued, with its successor.
    var successors: [UploadID: UploadID] = [:]
    /// The uploads that have sealed a shard, or have taken over such an upload.
    var withShards: Set<UploadID> = []
}

/// An upload outlives its coordinator, and only its last successor commits it.
extension World {
    func checkHandovers(after command: Command, ended: Set<UploadID>) {
        switch command {
        case .sealShard(let id, _, _, _), .sealFragments(let id, _, _):
            if truth.upload(id)?.lease != nil { handovers.withShards.insert(id) }
        case .lease(.open(let id, let options, _)), .openUpload(let id, let options):
            guard options.purpose == .content, options.request?.isEdit != true,
                let previous = options.sources.first
            else { break }
            handovers.successors[previous] = id
            if handovers.withShards.contains(previous) { handovers.withShards.insert(id) }
            count(.continuedUpload)
        default: break
        }
        for upload in ended.sorted().compactMap(truth.upload) {
            switch upload.phase {
            case .open: count(.fencedUpload)
            case .committed where handovers.successors[upload.id] != nil:
                report("upload \(upload.id) was committed after another peer had continued it")
            case .aborted where handovers.withShards.contains(upload.id):
                checkMayAbort(upload, by: command)
            default: break
            }
        }
    }

    /// A coordinator fails during a request, for longer than the grace period and maybe the lease.
    ///
    /// - Returns: The milliseconds until it returns.
    func provokeLongAbsence(of coordinator: SimulatedPeer) -> Int? {
        guard mishap(12) else { return nil }
        let pause = random(22_000...60_000)
        after(random(0...40), "long absence") { [unowned self] in crash(coordinator, pause: pause) }
        return pause
    }

    private func checkMayAbort(_ upload: UploadRecord, by command: Command) {
        if let next = handovers.successors[upload.id] {
            if truth.upload(next)?.isOpen == true {
                report("upload \(next) has lost its predecessor")
            }
            return
        }
        switch command {
        case .lease(.discard): count(.expiredUpload)
        case .abortUpload(_, reason: SimulatedWriter.abortReason): break
        default: report("upload \(upload.id) lost its sealed shards before its lease expired")
        }
    }
}
