import ClusterCore
import Hummingbird
import IngestAPI
import Multiformats
import Pinset
import ShardPlanner

extension StateRoutes {
    func identity() async throws -> PeerDocument {
        let members = try await peer.driver.read { $0.members }
        guard let own = members.first(where: { $0.peer == peer.id }) else {
            throw Problem(.unavailable, "this peer has not joined the cluster yet; retry later")
        }
        return Self.document(own, peer.liveness.lifeSigns[peer.id], members: members)
    }

    func members() async throws -> [PeerDocument] {
        let (members, spare) = try await peer.driver.read { state in
            let draining = state.members.filter(\.isDraining).map(\.peer)
            return (state.members, draining.filter(state.isSpare))
        }
        let signs = peer.liveness.lifeSigns
        async let listed = monitor.voters(refresh: false)
        let probes = try await monitor.reachability(refresh: true).probes
        let voters = try await listed.members
        return members.map { member in
            var document = Self.document(member, signs[member.peer], members: members)
            document.error = probes[member.peer]?.failure ?? ""
            document.isVoter = voters?.keys.contains(member.peer)
            if member.isDraining { document.storage?.isSpare = spare.contains(member.peer) }
            return document
        }
    }

    static func document(
        _ record: PeerRecord, _ sign: LifeSign?, members: [PeerRecord]
    ) -> PeerDocument {
        PeerDocument(
            id: record.peer.description, peername: record.name, version: Version.text,
            addresses: record.addresses.map(multiaddress),
            clusterPeers: members.map(\.peer.description),
            storage: .init(
                capacityBytes: UInt64(record.capacityByteCount),
                usedBytes: UInt64(record.usedByteCount),
                reservedBytes: UInt64(record.reservedByteCount),
                headroomBytes: sign?.headroomByteCount.map(UInt64.init(clamping:)),
                zone: record.zone, host: record.host, state: record.stateName))
    }

    /// HOST:PORT as ipfs-cluster's clients read it.
    private static func multiaddress(_ address: String) -> String {
        guard let colon = address.lastIndex(of: ":") else { return address }
        let host = address[..<colon].filter { !"[]".contains($0) }
        let kind =
            host.contains(":")
            ? "ip6" : host.allSatisfy { $0.isNumber || $0 == "." } ? "ip4" : "dns"
        return "/\(kind)/\(host)/tcp/\(address[address.index(after: colon)...])"
    }

    var scrubStatus: ScrubStatus {
        let round = scrubber.state
        return ScrubStatus(
            peer: peer.id.description, peername: peer.name, began: round.beganAt.map(WallTime.init),
            ended: round.endedAt.map(WallTime.init), bytes: UInt64(round.byteCount),
            whole: round.wholeCount, damaged: round.damagedCount)
    }

    func beginScrub() throws -> ScrubStatus {
        guard scrubber.begin() else {
            throw Problem(
                .conflict, "scrubbing is disabled on this peer because storage.scrub-rate is 0")
        }
        return scrubStatus
    }

    func setDraining(_ text: String, _ isDraining: Bool) async throws -> Response {
        let member = try await member(text)
        try await peer.driver.perform(isDraining ? .drainPeer(member) : .undrainPeer(member))
        return Response(status: .noContent)
    }

    func removePeer(_ text: String, _ query: [QueryItem]) async throws -> Response {
        let member = try await member(text)
        guard member != peer.id else {
            throw Problem(
                .conflict, "peer \(member) cannot remove itself; send the request to another peer")
        }
        let acceptsLoss = query.contains { $0.name == "accept-loss" && $0.value == "true" }
        let (isUp, copyCount, isSpare, lost) = try await peer.driver.read { state in
            (
                state.peer(member)?.status == .up, state.peer(member)?.copyCount ?? 0,
                state.isSpare(member),
                state.names(ofRoots: state.roots(lostWithout: member))
            )
        }
        // A shard that is wanted everywhere lacks nothing where nobody else may have it.
        guard isSpare && lost.isEmpty || acceptsLoss else {
            throw Problem(.conflict, Self.lossText(of: member, isUp: isUp, copyCount, lost))
        }
        // Nobody else can end them, and what they reserved would keep the peer.
        let (orphans, isPromised) = try await peer.driver.read { state in
            (
                state.allOpenUploads.filter { $0.options.coordinator == member }.map(\.id),
                state.isPromisedToOthers(member)
            )
        }
        guard !isPromised else {
            throw Problem(
                .conflict,
                "uploads in progress have reserved space on peer \(member); retry later")
        }
        for upload in orphans {
            do {
                try await peer.driver.perform(
                    .abortUpload(upload, reason: "peer \(member), which took it, was removed"))
            } catch let error as CommandRefused {
                // It has ended by itself.
                guard case .uploadEnded = error.refusal else { throw error }
            }
        }
        try await peer.driver.perform(.forgetPeer(member, acceptingLoss: acceptsLoss))
        return Response(status: .noContent)
    }

    private static func lossText(
        of member: PeerID, isUp: Bool, _ copyCount: Int, _ lost: [CID: String]
    ) -> String {
        let named = lost.map { NamedRoot(cid: $0.key.description, name: $0.value) }.sorted()
        let loss =
            lost.isEmpty
            ? "leave shards under-replicated"
            : "lose data of \(lost.count.counting("root")): \(NamedRoot.list(named, limit: 100))"
        return """
            peer \(member) holds \(copyCount.counting("replica")), and removing it would \(loss); \
            \(isUp ? "drain it" : "start it again") and run `ingest-cli status --wait 1h`, or \
            discard its replicas with `ingest-cli peers rm --accept-loss` (accept-loss=true)
            """
    }

    func safeToStop(_ text: String) async throws -> SafeToStop {
        let member = try await member(text)
        async let listed = monitor.voters(refresh: true)
        let offline = try await monitor.reachability(refresh: true).offline
        let (unreadable, uploads) = try await peer.driver.read { state in
            (
                state.names(ofRoots: state.roots(unreadableWithout: member, offline: offline)),
                state.allOpenUploads.filter { $0.options.coordinator == member }.count
            )
        }
        let observed = try await listed
        let voters = observed.members ?? [:]
        let others = voters.filter { $0.value && $0.key != member }.count
        let keepsQuorum = observed == .unmanaged || others > voters.count / 2
        var result = SafeToStop(
            isSafe: unreadable.isEmpty && uploads == 0 && keepsQuorum,
            unreadableRoots: unreadable.keys.sorted().map(\.description), openUploads: uploads,
            keepsQuorum: keepsQuorum,
            votersDown: voters.filter { !$0.value }.map(\.key.description).sorted())
        result.rootNames = Dictionary(
            uniqueKeysWithValues: unreadable.map { ($0.key.description, $0.value) })
        return result
    }

    private func member(_ text: String) async throws -> PeerID {
        let id = try PeerID(text)
        let isKnown = try await peer.driver.read { $0.peer(id) != nil }
        guard isKnown else {
            throw Problem(
                .peerNotFound, "peer \(id) is not a member; GET /peers lists the members")
        }
        return id
    }

    /// What tells whether this peer agrees with another one that has applied as much.
    func stateDigest() async throws -> StateDigestDocument {
        let digest = try await peer.driver.stateDigest()
        return StateDigestDocument(
            appliedIndex: digest.appliedIndex.description, digest: Hexadecimal.text(digest.digest))
    }
}
