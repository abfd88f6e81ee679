import IngestAPI
import IngestServer
import Multiformats
import Pinset
import UploadService

extension PinDocument {
    /// A pin of any type, without the origins that the client cannot parse.
    init(compatible pin: PinRecord) {
        self.init(pin)
        origins = origins.filter(OriginAddress.isValid)
    }

    /// Shows a root as an ordinary recursive pin that is allocated to the holders of its shards.
    init(plain pin: PinRecord, in state: PinsetState) {
        self.init(compatible: pin)
        guard pin.type == .meta, let root = state.root(pin.root) else { return }
        (type, maxDepth, reference) = (.pin, -1, nil)
        var assessor = RootAssessor(offline: [])
        let peers = assessor.condition(of: root, in: state).shardCountsByPeer.keys
        allocations = peers.sorted().map(\.description)
    }

    /// The pin that a fetch will create.
    init(_ job: FetchJob) {
        self.init(cid: job.root.description, type: .pin)
        name = job.pin.name
        metadata = job.pin.metadata
        origins = job.pin.origins.filter(OriginAddress.isValid)
        replicationFactorMin = job.pin.replication.minimum
        replicationFactorMax = job.pin.replication.maximum
        userAllocations = job.pin.userAllocations.map(\.description)
        timestamp = job.created
        if case .at(let time) = job.pin.expiry { expireAt = time }
    }
}

extension FetchJob {
    /// `nil` once the job has succeeded or was cancelled: the pinset then has the status.
    var pinState: PinState? {
        switch state {
        case .queued: .pinQueued
        case .fetching: .pinning
        case .failed: .pinError
        case .pinned, .cancelled: nil
        }
    }
}
