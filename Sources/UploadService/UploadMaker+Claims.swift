import ClusterCore
import EditService
import IngestAPI
import Logging
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner

/// Adds, changes and removes claims on stored roots without transferring data.
extension UploadMaker {
    /// How long a root can be restored after a client without an undo option has removed it.
    private static let undoWindowMilliseconds: UInt64 = 24 * 3_600_000

    /// Adds a pinned root as an upload with these parameters would. Repair provides any further
    /// redundancy afterwards.
    ///
    /// - Parameters:
    ///   - owner: Replaces the token's owner. The caller must have authorized that.
    ///   - source: A version with this root, whose attributes and CID options a new version takes.
    @discardableResult
    package func claim(
        _ cid: CID, _ pin: PinParameters, by token: TokenRecord?, owner: String? = nil,
        source: Claim? = nil
    ) async throws -> ClaimResult {
        let now = try await beginChange()
        let pin = try await inheritingCIDOptions(
            pin, ofRoot: cid, source: source, by: token, owner: owner)
        let options = try await options(for: pin, by: token, owner: owner)
        guard let root = try await peer.driver.read({ $0.root(cid, seenBy: token)?.root }) else {
            throw CommandRefused(refusal: .notPinned(cid))
        }
        do {
            try await peer.driver.read { try $0.checkExpiry(adding: root, with: options, at: now) }
        } catch CommitError.pinnedLonger(let root, let end) {
            throw UploadServiceError.pinnedLonger(root, end: end)
        }
        var outcome = Outcome.done
        try await owners.withinQuotas(requestedBy: PinCaller(token)) { state in
            guard let repeated = state.repeatedClaim(on: root, by: options) else {
                return state.charges(ofClaiming: root, with: options)
            }
            var change = PinChange()
            change.metadata = options.metadata
            change.origins = options.origins.isEmpty ? nil : options.origins
            return state.charges(ofUpdating: [repeated], with: change)
        } perform: {
            outcome = try await claim(
                root, options, intent(of: pin, by: token), source: source, by: token)
        }
        guard case .claimed(let result) = outcome else {
            preconditionFailure("`claimRoot` is either refused or results in a claim")
        }
        try await peer.recorder.record(root)
        return result
    }

    /// The version `NAME@NUMBER` among those with a root. The token's owner takes precedence.
    package func version(
        _ reference: String, ofOwner owner: String?, on root: CID, seenBy token: TokenRecord?
    ) async throws -> Claim {
        try await checkLog()
        let found = try await peer.driver.read { state in
            state.claims(on: root).filter {
                $0.version != nil && $0.reference == reference && (owner ?? $0.owner) == $0.owner
                    && token?.maySee($0.options) != false
            }
        }
        guard let version = found.first(where: { $0.owner == token?.owner }) ?? found.first else {
            throw CommandRefused(
                refusal: .badArgument("source must be NAME@NUMBER of a version with this root"))
        }
        return version
    }

    /// Calls `add`, which adds the root of a version. If that only repeats the newest version of the
    /// same dataset, the dataset's attributes are then rolled back.
    package func rollingBack<Result>(
        to version: Claim?, _ pin: PinParameters, by token: TokenRecord?, owner: String? = nil,
        add: () async throws -> Result
    ) async throws -> Result {
        guard let version else { return try await add() }
        let options = try await options(for: pin, by: token, owner: owner)
        let repeated = try await peer.driver.read {
            $0.repeatedClaim(on: version.root, by: options)
        }
        let result = try await add()
        if let repeated, repeated.version?.dataset == version.version?.dataset {
            try await editor.drafts.reader.attributes.rollBack(repeated, to: version)
        }
        return result
    }

    private func claim(
        _ root: CID, _ options: UploadOptions, _ intent: AddIntent, source: Claim?,
        by token: TokenRecord?
    ) async throws -> Outcome {
        let quota = options.owner == token?.owner ? token?.quotaByteCount : nil
        let destination = EditDestination(options: options, intent: intent, quotaByteCount: quota)
        return try await editor.publisher.claim(root, in: destination, with: intent) {
            $0.attributeSource(ofPinning: root, with: options, named: source)
        }
    }

    /// Changes a claim of the token's owner.
    package func update(
        _ claim: Claim, by token: TokenRecord?, _ change: (LogTime) throws -> PinChange
    )
        async throws
    {
        try Self.checkRestriction(of: token, name: claim.options.name)
        let change = try change(try await beginChange())
        let mayRemove = token?.mayRemove(name: claim.options.name, owner: claim.owner) ?? true
        let command = try await editor.publisher.update(
            of: [claim], with: change, mayRemove: mayRemove)
        try await owners.withinQuotas(requestedBy: PinCaller(token)) {
            $0.charges(ofUpdating: [claim], with: change)
        } perform: {
            try await names.perform(.catalog(command), with: peer.driver)
        }
        try await peer.recorder.record(claim.root)
    }

    /// Removes pins with the default undo window of `ingest-cli pin rm`. The caller must have
    /// authorized that.
    package func removeRestorably(_ pins: [PinReference]) async throws {
        guard !pins.isEmpty else { return }
        let now = try await beginChange().millisecondsSinceEpoch
        let end = LogTime(millisecondsSinceEpoch: now + Self.undoWindowMilliseconds)
        let (commands, roots) = try await peer.driver.read { state -> ([Command], [CID]) in
            let roots = Set(pins.compactMap { state.root($0.root)?.root }).sorted()
            let ids = pins.flatMap { state.claims(of: $0) }.map(\.id)
            return (
                ids.isEmpty ? [] : [.catalog(.removeClaims(ids, until: end, keeping: []))], roots
            )
        }
        for command in commands { try await peer.driver.perform(command) }
        for root in roots { await recordRemoval(of: root) }
    }

    /// - Returns: The cluster time.
    private func beginChange() async throws -> LogTime {
        guard try await peer.driver.read({ !$0.modes.contains(.readOnly) }) else {
            throw UploadServiceError.readOnly
        }
        return try await peer.clock.synchronizeClusterTime()
    }

    /// The change is in the log already, and a removal must work on a full disk.
    private func recordRemoval(of root: CID) async {
        do {
            try await peer.recorder.record(root)
        } catch {
            log.warning(
                "cannot update the root record; retrying in the background",
                metadata: ["root": "\(root)", "error": "\(error)"])
        }
    }
}

extension PinCaller {
    fileprivate init(_ token: TokenRecord?) {
        self.init(token: token?.owner, isAdmin: token?.isAdmin ?? true)
    }
}

extension PinsetState {
    /// A new version gets the attributes of `source`, or else of its dataset's newest version with
    /// the same root. Equal content in other datasets says nothing about them.
    package func attributeSource(
        ofPinning root: CID, with options: UploadOptions, named source: Claim?
    )
        -> Claim?
    {
        if let source { return claim(source.id) }
        guard let dataset = dataset(writtenWith: options)?.id, version(.latest, of: dataset) != nil
        else { return nil }
        return claims(on: root).first { $0.version?.dataset == dataset }
    }

    /// Whether a claim on a root is as durable immediately as an upload with these options would be.
    package func isDurable(_ root: RootRecord, for policy: AllocationPolicy) -> Bool {
        guard unusableShards(ofLayout: root.upload).isEmpty else { return false }
        let allowed = peerCount(of: holders(allowedBy: policy.userAllocations))
        let required = policy.redundancy.isEverywhere ? allowed : policy.redundancy.awaitedStrength
        let offline = downPeers
        return shards(ofUpload: root.upload).allSatisfy {
            strength(of: $0, offline: offline) >= required
        }
    }

    /// The version that a committed upload resulted in, while it is in that dataset of that owner.
    package func addedVersion(of id: UploadID) -> AddedVersion? {
        guard let upload = upload(id), let result = upload.result, let claim = claim(result.claim),
            let number = claim.version?.number,
            claim.version?.dataset == dataset(writtenWith: upload.options)?.id,
            claim.owner == upload.options.owner.map(currentOwner)
        else { return nil }
        return AddedVersion(name: claim.options.name, version: number, created: result.isNew)
    }
}
