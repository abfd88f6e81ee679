import ClusterCore
import Hummingbird
import IngestAPI
import Multiformats
import Pinset
import ShardPlanner
import UploadService

/// The routes that read or change the replicated state.
struct StateRoutes: Sendable {
    let peer: LocalPeer
    let scrubber: Scrubber
    let monitor: HealthMonitor
    let uploads: OpenUploads
    let slots: UploadSlots
    /// Whoever has no token is refused.
    let asksForTokens: Bool

    /// Most pins in one answer; the rest is asked for with `after`.
    static let pageLimit = 100_000

    func respond(_ route: Route, _ target: RequestTarget) async throws -> Response {
        switch route {
        case .identity: try .json(try await identity())
        case .version: try .json(VersionDocument(version: Version.text))
        case .peers: try .lines(try await members())
        case .removePeer(let text): try await removePeer(text, QueryString.parse(target.query))
        case .drainPeer(let text): try await setDraining(text, true)
        case .undrainPeer(let text): try await setDraining(text, false)
        case .allocations: try await allocations(QueryString.parse(target.query))
        case .allocation(let text): try .json(try await pinDocument(Self.cid(text)))
        case .pins: try await pins(QueryString.parse(target.query))
        case .pin(let text), .recoverPin(let text):
            try .json(try await pinInfo(Self.cid(text)))
        case .removePin(let text):
            try await removePin(Self.cid(text), QueryString.parse(target.query))
        case .shards: try .lines(try await shardTables())
        case .shardTable(let text): try .json(try await shardTable(Self.cid(text)))
        case .shardWhy(let text):
            try .json(try await why(Self.cid(text), QueryString.parse(target.query)))
        case .placement: try .json(try await placement(QueryString.parse(target.query)))
        case .healthReport: try .json(try await monitor.report(refresh: true))
        case .balance: try .json(try await balance())
        case .modes: try .json(try await modes())
        case .setMode(let name): try .json(try await setMode(name, isOn: true))
        case .endMode(let name): try .json(try await setMode(name, isOn: false))
        case .tokens: try .lines(try await tokens())
        case .addToken: try .json(try await addToken(QueryString.parse(target.query)))
        case .removeToken(let id): try await removeToken(id)
        case .scrub: try .json(scrubStatus)
        case .beginScrub: try .json(try beginScrub())
        case .safeToStop(let text): try .json(try await safeToStop(text))
        case .upload(let text): try .json(try await upload(text))
        case .stateDigest: try .json(try await stateDigest())
        case .receipt(let text): try await receipt(Self.cid(text))
        case .uploads: try .lines(try await openUploads())
        case .add, .addPin, .kuboAdd, .kuboVersion, .joinPeer, .plans, .content, .alive, .ready,
            .metrics,
            .openUpload,
            .uploadOffset, .appendToUpload, .abortUpload, .uploadLimits, .page, .description:
            preconditionFailure("answered elsewhere")
        }
    }

    static func cid(_ text: String) throws -> CID { try CID(text) }

    // MARK: Uploads

    private func upload(_ text: String) async throws -> UploadStatus {
        let found: (UploadRecord, UploadProgress?)? =
            try await peer.driver.read { state in
                guard let id = UploadID(text), let record = state.upload(id) else { return nil }
                return (record, state.progress(of: id))
            }
        guard let (record, progress) = found else {
            throw Problem(
                .uploadNotFound,
                "upload '\(text.prefix(64))' does not exist, or its record has expired")
        }
        return await status(record, progress)
    }

    private func openUploads() async throws -> [UploadStatus] {
        let found = try await peer.driver.read { state in
            state.allOpenUploads.map { ($0, state.progress(of: $0.id)) }
        }
        var answers: [UploadStatus] = []
        for (record, progress) in found { answers.append(await status(record, progress)) }
        return answers
    }

    private func status(_ record: UploadRecord, _ progress: UploadProgress?) async -> UploadStatus {
        var status = UploadStatus(
            id: record.id.description, state: .open, name: record.options.name,
            coordinator: record.options.coordinator.description,
            opened: WallTime(milliseconds: record.openedAt.millisecondsSinceEpoch),
            offset: await uploads.offset(of: record.id).map { UInt64($0) },
            received: slots.receivedByteCount(of: record.id).map { UInt64($0) },
            length: record.options.expectedByteCount.map(UInt64.init),
            shardsSealed: progress?.sealedCount ?? 0,
            reservedBytes: UInt64(progress?.reservedByteCount ?? 0))
        switch record.phase {
        case .open: break
        case .committed(let root, _):
            status.state = .committed
            status.root = root.description
        case .aborted(let reason, _):
            status.state = .aborted
            status.error = ErrorDocument(.uploadNotFound, reason)
        }
        return status
    }

    // MARK: Blocks that are derived from the state

    /// The bytes of a node of a cluster DAG, which is stored nowhere but follows from the shards.
    static func listNode(_ cid: CID, of peer: LocalPeer) async -> [UInt8]? {
        guard cid.codec == .dagCBOR else { return nil }
        // A read fails only during shutdown, and the links of one node always fit one node.
        let links: [CID]? = try? await peer.driver.read { $0.links(ofClusterNode: cid) }
        return links.flatMap { try? ListNode.blocks(for: $0) }?.last?.bytes
    }
}

extension PeerRecord {
    /// As the API calls it.
    var stateName: String { status != .up ? "down" : isDraining ? "draining" : "up" }
}
