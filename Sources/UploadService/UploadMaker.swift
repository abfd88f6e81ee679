import ClusterCore
import ErasureCoding
import ImportPipeline
import Importer
import IngestAPI
import Logging
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardReading
import ShardStorage

/// Turns the parameters of a request into an open upload.
package struct UploadMaker: Sendable {
    private static let baseAttemptLimit = 3

    package let peer: CommitEnvironment
    /// `nil` for a standalone daemon.
    package let client: (any PeerNetwork)?
    package let bases: BaseCatalog
    package let log: Logger
    package let owners: Owners
    let journalQuota: JournalQuota
    private let slabs: SlabPool
    private let defaults: DefaultRedundancy

    package init(
        peer: CommitEnvironment, client: (any PeerNetwork)?, reader: BlockReader,
        owners: Owners, slabs: SlabPool, defaults: DefaultRedundancy, log: Logger
    ) {
        self.peer = peer
        self.client = client
        self.owners = owners
        self.slabs = slabs
        self.defaults = defaults
        self.log = log
        journalQuota = JournalQuota(peer)
        bases = BaseCatalog(peer: peer, reader: reader)
    }

    /// - Throws: If the cluster cannot store shards with the requested erasure code.
    package func policy(for pin: PinParameters) async throws -> AllocationPolicy {
        let policy = try defaults.policy(for: pin)
        guard policy.erasure != nil else { return policy }
        try await peer.versions.require(version: 2, for: "erasure coding")
        do {
            try ErasureCodec.checkAvailable()
        } catch {
            throw UploadServiceError.erasureUnavailable(reason: "\(error)")
        }
        do {
            try await peer.driver.read { try $0.checkHosts(for: policy) }
        } catch let refusal as Refusal {
            throw CommandRefused(refusal: refusal)
        }
        return policy
    }

    /// Creates a session for `open` to open. Starts over if the base's layout was replaced meanwhile.
    func withNewSession<Upload>(
        _ id: UploadID, _ parameters: AddParameters, expectedByteCount: Int?, isResumable: Bool,
        log: Logger, open: (UploadSession) async throws -> Upload
    ) async throws -> Upload {
        var options = try await options(parameters)
        try await checkOpenShare(of: options.owner)
        // With a base only new blocks need capacity, and their amount is not known yet.
        options.expectedByteCount = parameters.base == nil ? expectedByteCount : nil
        var attempt = 1
        while true {
            let base = try await base(parameters, for: options.owner)
            options.base = base?.layout
            let isIndexed = try await peer.driver.read { $0.clusterVersion >= 2 }
            let session = try await makeSession(
                id, options, parameters, base: base, isIndexed: isIndexed, isResumable: isResumable,
                log: log)
            do {
                return try await open(session)
            } catch let error as CommandRefused where attempt < Self.baseAttemptLimit {
                guard case .baseUnavailable = error.refusal else { throw error }
                attempt += 1
            }
        }
    }

    func makeSession(
        _ id: UploadID, _ options: UploadOptions, _ parameters: AddParameters, base: UploadBase?,
        isIndexed: Bool, isResumable: Bool, log: Logger
    ) async throws -> UploadSession {
        let pin = parameters.pin
        let token = try await owners.token(of: options.owner)
        var plan = CommitMachine.Plan(upload: id, options: options)
        plan.intent = AddIntent(
            isAdmin: token?.isAdmin ?? !owners.hasAccessControl,
            setsReplicationMin: pin.replication.minimum != 0 || pin.erasure != nil,
            setsReplicationMax: pin.replication.maximum != 0 || pin.erasure != nil)
        plan.quotaByteCount = token?.quotaByteCount
        plan.isResumable = isResumable
        let session = UploadSession(
            plan, in: peer, reader: bases.reader, base: base, isIndexed: isIndexed,
            totals: parameters.totals, log: log)
        session.mayReadStoredBlocks = token?.mayListAllPins ?? !owners.hasAccessControl
        return session
    }

    /// - Parameter isRecorded: Its steps are kept for the journal.
    func makePipeline(
        _ options: ImportOptions, _ session: UploadSession, isRecorded: Bool = false
    ) throws -> ImportPipeline {
        try ImportPipeline(
            options: options, sink: session, scratch: peer.storage.scratch,
            workers: peer.storage.hashers, slabs: slabs, isRecorded: isRecorded)
    }

    private func options(_ parameters: AddParameters) async throws -> UploadOptions {
        let pin = parameters.pin
        let (end, lifetime): (LogTime?, Int?) =
            switch pin.expiry {
            case .at(let time): (LogTime(time), nil)
            case .after(let span): (nil, Int(span / .milliseconds(1)))
            case nil: (nil, nil)
            }
        return UploadOptions(
            name: pin.name, policy: try await policy(for: pin),
            shardLimitByteCount: parameters.shardByteLimit, coordinator: peer.id,
            expireAt: end, lifetime: lifetime, metadata: PinMetadata(pin.metadata),
            origins: pin.origins)
    }

    private func base(_ parameters: AddParameters, for owner: String?) async throws -> UploadBase? {
        guard let reference = parameters.base else { return nil }
        let token = try await owners.token(of: owner)
        guard !owners.hasAccessControl || token != nil else { throw BaseError.forbidden(reference) }
        return try await bases.open(reference, owner: parameters.baseOwner, token: token)
    }
}
