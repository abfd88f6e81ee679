import IngestAPI
import Multiformats
import Pinset
import UploadService

extension PinDocument {
    /// Shows a root as an ordinary recursive pin that is allocated to the holders of its shards.
    init(plain pin: PinRecord, in state: PinsetState) {
        self.init(pin)
        guard pin.type == .meta, let root = state.root(pin.root) else { return }
        (type, maxDepth, reference) = (.pin, -1, nil)
        allocations = state.holders(of: root).keys.sorted().map(\.description)
    }

    /// The pin that a fetch will create.
    init(_ job: FetchJob) {
        self.init(cid: job.root.description, type: .pin)
        name = job.pin.name
        metadata = job.pin.metadata
        origins = job.pin.origins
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
