import ClusterCore
import ErasureCoding
import ImportPipeline
import Importer
import IngestAPI
import Logging
import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// The tokens that are configured on this peer, as opposed to those in the replicated state.
package protocol TokenSource: Sendable {
    func localToken(id: String) -> TokenRecord?
}

/// Turns the parameters of a request into an open upload.
package struct UploadMaker: Sendable {
    private static let baseAttemptLimit = 3

    package let peer: CommitEnvironment
    /// `nil` for a standalone daemon.
    package let client: (any PeerNetwork)?
    package let bases: BaseCatalog
    package let log: Logger
    /// `nil` without access control.
    private let access: (any TokenSource)?
    private let slabs: SlabPool
    private let defaults: DefaultRedundancy

    package init(
        peer: CommitEnvironment, client: (any PeerNetwork)?, reader: BlockReader,
        access: (any TokenSource)?, slabs: SlabPool, defaults: DefaultRedundancy, log: Logger
    ) {
        self.peer = peer
        self.client = client
        self.access = access
        self.slabs = slabs
        self.defaults = defaults
        self.log = log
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

    /// - Parameter report: Receives each finished entry, with the peers of the newest shard.
    package func openSingleRequest(
        _ id: UploadID, _ parameters: AddParameters, boundary: MultipartBoundary,
        expectedByteCount: Int?, log: Logger, progress: ProgressReport?,
        report: @escaping (ImportedEntry, [PeerID]) throws -> Void
    ) async throws -> SingleRequestUpload {
        try await withNewSession(
            id, parameters, expectedByteCount: expectedByteCount, isResumable: false, log: log
        ) { session in
            session.report = report
            let content: any UploadContent
            switch parameters.format {
            case .unixfs:
                let pipeline = try makePipeline(parameters.importOptions(), session)
                content = FileTreeContent(
                    boundary: boundary, pipeline: pipeline, progress: progress)
            case .car:
                let archive = ArchiveImport(sink: session, storage: peer.storage)
                content = ArchiveContent(boundary: boundary, archive: archive)
            }
            try await session.open()
            return SingleRequestUpload(content: content, session: session)
        }
    }

    /// Creates a session for `open` to open. Starts over if the base's layout was replaced meanwhile.
    func withNewSession<Upload>(
        _ id: UploadID, _ parameters: AddParameters, expectedByteCount: Int?, isResumable: Bool,
        log: Logger, open: (UploadSession) async throws -> Upload
    ) async throws -> Upload {
        var options = try await options(parameters)
        // With a base only new blocks need capacity, and their amount is not known yet.
        options.expectedByteCount = parameters.base == nil ? expectedByteCount : nil
        var attempt = 1
        while true {
            let base = try await base(parameters)
            options.base = base?.layout
            let isIndexed = try await peer.driver.read { $0.clusterVersion >= 2 }
            let session = UploadSession(
                try await plan(id, options, parameters, isResumable: isResumable), in: peer,
                base: base, isIndexed: isIndexed, totals: parameters.totals, log: log)
            do {
                return try await open(session)
            } catch let error as CommandRefused where attempt < Self.baseAttemptLimit {
                guard case .baseUnavailable = error.refusal else { throw error }
                attempt += 1
            }
        }
    }

    func plan(
        _ id: UploadID, _ options: UploadOptions, _ parameters: AddParameters, isResumable: Bool
    ) async throws -> CommitMachine.Plan {
        let pin = parameters.pin
        let token = try await token(of: parameters)
        let isAdmin = token.map { $0.scopes.contains(.admin) && $0.removedAt == nil }
        var plan = CommitMachine.Plan(upload: id, options: options)
        plan.intent = AddIntent(
            isAdmin: isAdmin ?? (access == nil),
            setsReplicationMin: pin.replication.minimum != 0 || pin.erasure != nil,
            setsReplicationMax: pin.replication.maximum != 0 || pin.erasure != nil)
        plan.quotaByteCount = token?.quotaByteCount
        plan.isResumable = isResumable
        return plan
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

    private func base(_ parameters: AddParameters) async throws -> UploadBase? {
        guard let reference = parameters.base else { return nil }
        let token = try await token(of: parameters)
        guard access == nil || token != nil else { throw BaseError.forbidden(reference) }
        return try await bases.open(reference, owner: parameters.baseOwner, token: token)
    }

    /// The token that opened the upload, even if it has expired or been revoked since.
    private func token(of parameters: AddParameters) async throws -> TokenRecord? {
        guard let access, let id = parameters.pin.metadata[PinMetadata.ownerKey] else { return nil }
        if let token = access.localToken(id: id) { return token }
        return try await peer.driver.read { $0.token(id: id) }
    }
}
