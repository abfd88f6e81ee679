import ClusterCore
import Hummingbird
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner

/// Lists, drains and removes the members of the cluster.
struct MemberRoutes: Sendable {
    let localID: PeerID
    let driver: any ReplicatedState
    let liveness: LivenessMonitor
    let monitor: HealthMonitor

    var routes: [Route] {
        [
            Route(
                .get, "/id", scopes: [.read, .ingest], freshness: .local, availability: .always,
                traits: .filtersByToken
            ) {
                try .json(await identity(for: $0.token))
            },
            Route(.get, "/peers", scopes: [.read], traits: .filtersByToken) { _ in
                try .lines(await members())
            },
            Route(.post, "/peers", scopes: [.admin], freshness: .local) {
                try await Self.refuseJoin($0)
            },
            Route(.delete, "/peers/{id}", scopes: [.admin]) {
                try await removePeer($0.argument, $0.query())
            },
            Route(.get, "/peers/{id}/drain", scopes: [.admin]) {
                let id = try await driver.member($0.argument)
                return try .json(
                    await driver.read { DrainDocument(removing: $0.withDisks([id]), in: $0) })
            },
            Route(.post, "/peers/{id}/drain", scopes: [.admin]) {
                try await setDraining($0.argument, true)
            },
            Route(.delete, "/peers/{id}/drain", scopes: [.admin]) {
                try await setDraining($0.argument, false)
            },
        ]
    }

    private func identity(for token: TokenRecord?) async throws -> PeerDocument {
        let sign = liveness.lifeSigns[localID]
        let own = try await driver.read { state in
            state.member(localID).map { PeerDocument($0, sign, members: state.members, in: state) }
        }
        guard var own else {
            throw Problem(.unavailable, "this server has not joined the cluster yet; retry later")
        }
        if let token, let quota = token.quotaByteCount {
            let used = try await driver.read { $0.charge(ofOwner: token.owner).byteCount }
            (own.quotaBytes, own.quotaUsedBytes) = (UInt64(quota), UInt64(clamping: used))
        }
        return own
    }

    private func members() async throws -> [PeerDocument] {
        let signs = liveness.lifeSigns
        async let listed = monitor.voters(refresh: false)
        let probes = try await monitor.reachability(refresh: true).probes
        let voters = try await listed.members
        return try await driver.read { state in
            let members = state.members
            return members.map { member in
                var document = PeerDocument(member, signs[member.peer], members: members, in: state)
                document.error = probes[member.peer]?.failure ?? ""
                document.isVoter = voters?.keys.contains(member.peer)
                if state.summary(of: member).isDraining {
                    document.storage?.isSpare = state.areDrained(state.withDisks([member.peer]))
                }
                return document
            }
        }
    }

    private func setDraining(_ text: String, _ isDraining: Bool) async throws -> Response {
        let member = try await driver.member(text)
        try await driver.perform(isDraining ? .drainPeer(member) : .undrainPeer(member))
        return Response(status: .noContent)
    }

    private func removePeer(_ text: String, _ query: [QueryItem]) async throws -> Response {
        let member = try await driver.member(text)
        guard member != localID else {
            throw Problem(
                .conflict,
                "server \(member) cannot remove itself; send the request to another server (--api)")
        }
        let terms = RemovalTerms(query)
        let (isUp, loss) = try await driver.read { state in
            (state.peer(member)?.status == .up, state.lossText(removing: state.withDisks([member])))
        }
        if let loss, !terms.acceptsLoss {
            throw Problem(
                .conflict,
                """
                server \(member) \(loss); \
                \(isUp ? "drain it" : "start it again or drain it,") and run `ingest-cli status --wait 48h`, or \
                discard its replicas with `ingest-cli peers rm --accept-loss` (accept-loss=true)
                """)
        }
        let weakening = try await driver.read { state in
            terms.weakening(byRemoving: state.withDisks([member]), noun: "peers", in: state)
        }
        if let weakening { throw Problem(.conflict, "server \(member) \(weakening)") }
        try await driver.releaseIdleReservations(on: driver.read { $0.withDisks([member]) })
        // Nobody else can end them, and what they reserved would keep the peer.
        let (orphans, isPromised) = try await driver.read { state in
            (
                state.allOpenUploads.filter { $0.isWritable && $0.options.coordinator == member },
                state.isPromisedToOthers(member)
            )
        }
        guard !isPromised else {
            throw Problem(
                .conflict,
                "uploads in progress have reserved space on server \(member); retry later")
        }
        for upload in orphans {
            try await driver.performUnlessEnded(
                upload.abandonment(reason: "peer \(member), which took it, was removed"))
        }
        try await driver.perform(
            .forgetPeer(
                member, acceptingLoss: terms.acceptsLoss, acceptingWeaker: terms.acceptsWeaker))
        return Response(status: .noContent)
    }

    /// Whoever knows the secret joins by itself; what is sent is judged all the same.
    private static func refuseJoin(_ call: APICall) async throws
        -> Response
    {
        struct Join: Decodable {
            let peerID: String

            enum CodingKeys: String, CodingKey {
                case peerID = "peer_id"
            }
        }
        let join = try JSONBody.decode(Join.self, from: await call.body())
        _ = try PeerID(join.peerID)
        throw Problem(
            .conflict,
            "servers cannot be added through the API; run ingestd init --join on the new server"
        )
    }
}
