import ClusterCore
import EditService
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
package final class UploadMaker: Sendable {
    private static let baseAttemptLimit = 3

    package let peer: CommitEnvironment
    /// `nil` for a standalone daemon.
    package let client: (any PeerNetwork)?
    package let bases: BaseCatalog
    package let editor: DatasetEditor
    package let log: Logger
    package let owners: Owners
    package let names: NameRule
    let journalQuota: JournalQuota
    let slabs: SlabPool
    let defaults: DefaultRedundancy
    let defaultShardByteLimit: Int
    let compressesByDefault: Bool
    let refusesWeakerPlacement: Bool

    package init(
        peer: CommitEnvironment, client: (any PeerNetwork)?, reader: BlockReader,
        editor: DatasetEditor, owners: Owners, names: NameRule, slabs: SlabPool,
        defaults: DefaultRedundancy,
        defaultShardByteLimit: Int, compressesByDefault: Bool, refusesWeakerPlacement: Bool,
        log: Logger
    ) {
        self.peer = peer
        self.client = client
        self.editor = editor
        self.owners = owners
        self.names = names
        self.slabs = slabs
        self.defaults = defaults
        self.defaultShardByteLimit = defaultShardByteLimit
        self.compressesByDefault = compressesByDefault
        self.refusesWeakerPlacement = refusesWeakerPlacement
        self.log = log
        journalQuota = JournalQuota(peer)
        bases = BaseCatalog(peer: peer, reader: reader)
    }

    /// Creates a session for `open` to open. Starts over if the base's layout was replaced meanwhile.
    func withNewSession<Upload>(
        _ id: UploadID, _ parameters: AddParameters, author: String?, expectedByteCount: Int?,
        isResumable: Bool, isRepeatable: Bool, leaseSeconds: Int? = nil,
        continuing predecessor: UploadID? = nil,
        joining leader: UploadID? = nil, holdsBase: Bool = false, log: Logger,
        open: (UploadSession) async throws -> Upload
    ) async throws -> Upload {
        var (options, token) = try await admit(
            parameters, author: author, after: predecessor ?? leader)
        var expectedByteCount = expectedByteCount
        var inherited: InheritedBlocks?
        if let predecessor {
            inherited = try await inheritedBlocks(of: predecessor, owner: options.owner)
            options.sources = [predecessor]
            // A partial CAR has only new blocks. Any other body may repeat the stored ones.
            if parameters.totals.fileCount == nil { expectedByteCount = nil }
        }
        // A small body is stored again faster than it is compared.
        let isSmall = parameters.format == .unixfs && Payload.fitsInMemory(expectedByteCount)
        let isCompared = parameters.base != nil || parameters.reusesNewestVersion && !isSmall
        var attempt = 1
        while true {
            let base =
                try await isCompared
                ? base(parameters, of: options.name, after: predecessor, for: token) : nil
            options.base = base?.layout
            if holdsBase, let access = base?.access { try BaseHold.record(access, in: &options) }
            // With a base only new blocks need capacity, and their amount is not known yet.
            options.expectedByteCount = base == nil ? expectedByteCount : nil
            if isCompared, parameters.reusesNewestVersion, let expectedByteCount {
                try await checkRoomBesideBase(for: expectedByteCount, options)
            }
            if leader == nil {
                try await checkProtection(of: options.expectedByteCount ?? 0, options)
            }
            do {
                return try await bases.withLayout(of: base) { layout in
                    options.base = layout
                    let session = makeSession(
                        id, options, parameters, token: token, base: base, inherited: inherited,
                        isResumable: isResumable, isRepeatable: isRepeatable,
                        leaseSeconds: leaseSeconds,
                        leader: leader, log: log)
                    return try await open(session)
                }
            } catch let error as CommandRefused where attempt < Self.baseAttemptLimit {
                guard case .baseUnavailable = error.refusal else {
                    throw try await explaining(error, byteCount: options.expectedByteCount, options)
                }
                attempt += 1
            }
        }
    }

    /// Checks everything that can be checked before the body is read.
    func admit(_ parameters: AddParameters, author: String?) async throws -> (
        options: UploadOptions, token: TokenRecord?
    ) {
        let token = try await owners.token(
            author: author, owner: parameters.pin.metadata[PinMetadata.ownerKey],
            name: parameters.pin.name)
        let options =
            if let target = parameters.target {
                try await destination(of: target, parameters, by: token).options
            } else {
                try await options(for: parameters, by: token)
            }
        try await checkOpenShare(of: options.owner, author: author)
        return (options, token)
    }

    func plan(
        _ id: UploadID, _ options: UploadOptions, _ parameters: AddParameters, token: TokenRecord?
    ) -> CommitMachine.Plan {
        var plan = CommitMachine.Plan(upload: id, options: options)
        plan.intent = intent(of: parameters.pin, by: token)
        plan.quotaByteCount = token?.quotaByteCount
        return plan
    }

    func makeSession(
        _ id: UploadID, _ options: UploadOptions, _ parameters: AddParameters, token: TokenRecord?,
        base: UploadBase?, inherited: InheritedBlocks? = nil, isIndexed: Bool = true,
        isResumable: Bool, isRepeatable: Bool = false,
        leaseSeconds: Int? = nil, leader: UploadID? = nil, buffers: Bool = false, log: Logger
    ) -> UploadSession {
        var plan = plan(id, options, parameters, token: token)
        (plan.isResumable, plan.leaseSeconds) = (isResumable, leaseSeconds)
        plan.isRepeatable = isRepeatable
        plan.leader = leader
        let guards = UploadSession.Guards(
            publisher: editor.publisher,
            replacement: ReplacementGuard(parameters, options, editor: editor, driver: peer.driver),
            mayCreatePlainPins: token?.isRestricted != true)
        let session = UploadSession(
            plan, in: peer, reader: bases.reader, guards: guards, base: base, inherited: inherited,
            // The upload that joins the streams indexes their blocks.
            isIndexed: isIndexed && leader == nil,
            buffers: buffers, totals: parameters.totals, log: log)
        session.mayReadStoredBlocks = token?.mayListAllPins ?? !owners.hasAccessControl
        session.token = token
        session.edit = parameters.target.map {
            UploadEdit($0, allowsBase: parameters.allowsBase, plan: plan, editor: editor)
        }
        return session
    }

    /// - Parameter isRecorded: Its steps are kept for the journal.
    func makePipeline(
        _ parameters: AddParameters, _ session: UploadSession, isRecorded: Bool = false
    ) throws -> ImportPipeline {
        let adopted = try session.edit.map {
            try parameters.adoptingCIDOptions($0.destination.options.request?.cidOptions)
        }
        return try ImportPipeline(
            options: (adopted ?? parameters).importOptions(), sink: session,
            scratch: peer.storage.scratch,
            workers: peer.storage.hashers, slabs: slabs, isRecorded: isRecorded)
    }

    private func base(
        _ parameters: AddParameters, of dataset: String, after predecessor: UploadID?,
        for token: TokenRecord?
    ) async throws -> UploadBase? {
        let reference = parameters.base ?? dataset
        guard !owners.hasAccessControl || token != nil else { throw BaseError.forbidden(reference) }
        let name: BaseName =
            if parameters.base == nil {
                .ownDataset(dataset)
            } else if parameters.format == .car {
                .ofArchive(reference, owner: parameters.baseOwner, continuing: predecessor)
            } else {
                .reference(reference, owner: parameters.baseOwner)
            }
        do {
            return try await bases.open(name, token: token)
        } catch let error as BaseError where reference == dataset && parameters.baseOwner == nil {
            switch error {
            // The upload makes the first version, whichever other owners use the name.
            case .notFound, .severalOwners: return nil
            default: throw error
            }
        }
    }

    /// Refuses a body that would not fit even if it repeated the whole base.
    private func checkRoomBesideBase(for byteCount: Int, _ options: UploadOptions) async throws {
        guard let base = options.base,
            let reusable = try await peer.driver.read(
                .applied, { $0.liveByteCount(ofLayout: base) })
        else { return }
        try await checkRoom(for: byteCount - reusable, options)
    }
}
