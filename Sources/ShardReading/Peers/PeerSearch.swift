import AsyncSupport
import Importer
import Logging
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import PosixIO
import ShardStorage

/// Requests a block by CID from other peers, for when no index says where it is.
struct PeerSearch: Sendable {
    private enum Response: Sendable {
        case block(ByteBuffer)
        case hint(SearchResponse)
        case absent, corrupt, unreachable
    }

    private enum Query {
        case hint, block, audit
    }

    private static let concurrency = 12
    /// A guess that takes longer gives way to the parallel search.
    private static let guessTimeout = Duration.seconds(2)

    private let cid: CID
    private let environment: ReadEnvironment
    private let others: [PeerRecord]
    private let applied: LogIndex

    init(_ cid: CID, _ environment: ReadEnvironment) async throws {
        let (members, applied) = try await environment.driver.read { ($0.members, $0.appliedIndex) }
        self.cid = cid
        self.environment = environment
        self.applied = applied
        others = environment.network == nil ? [] : members.filter { $0.peer != environment.peer }
    }

    /// The verified block from one peer's replicas.
    func block(from peer: PeerID) async throws -> ByteBuffer {
        guard let member = others.first(where: { $0.peer == peer }) else {
            throw BlockReadError.notFound(cid)
        }
        let hasDisks = try await environment.driver.read {
            $0.holders(of: peer).contains { !$0.isMember }
        }
        switch try await request(hasDisks ? .audit : .block, from: member) {
        case .block(let bytes): return bytes
        case .absent, .hint: throw BlockReadError.notFound(cid)
        case .corrupt: throw BlockDamaged(block: cid, peers: [peer])
        case .unreachable: throw BlockUnavailable(block: cid, unreachable: [peer])
        }
    }

    /// The verified block, if the peer that probably has it supplies it promptly.
    func guess(_ peer: PeerID) async throws -> ByteBuffer? {
        guard let member = others.first(where: { $0.peer == peer }), !environment.isDown(member),
            environment.network?.isSilent(peer) == false
        else { return nil }
        let response = try await withTimeout(Self.guessTimeout) {
            try await request(.block, from: member)
        }
        guard case .block(let bytes)? = response else { return nil }
        return bytes
    }

    /// Queries all peers concurrently until one response leads to the block.
    ///
    /// - Parameters:
    ///   - readUnder: Tries the indexes of the roots that a peer named.
    ///   - found: Receives the peer, if one supplied the block itself.
    func run(
        readUnder: ([CID]) async throws -> ByteBuffer?, found: (PeerID) -> Void
    ) async throws -> (ByteBuffer?, ReadFailure) {
        try await withThrowingTaskGroup(of: (PeerRecord, Response).self) { group in
            defer { group.cancelAll() }
            var failure = ReadFailure(
                unreachable: Set(others.filter(environment.isDown).map(\.peer)))
            var waiting = others.filter { !failure.unreachable.contains($0.peer) }[...]
            var pendingCount = 0
            while true {
                while pendingCount < Self.concurrency, let member = waiting.popFirst() {
                    group.addTask {
                        let response = try await request(.hint, from: member)
                        return (member, response)
                    }
                    pendingCount += 1
                }
                guard let (member, first) = try await group.next() else {
                    if failure.isEmpty { failure = try await offlineDisks() }
                    return (nil, failure)
                }
                pendingCount -= 1
                var response = first
                if case .hint(let hint) = first {
                    if let bytes = try await readUnder(hint.roots) { return (bytes, failure) }
                    if hint.hasBlock { response = try await request(.block, from: member) }
                }
                switch response {
                case .block(let bytes):
                    found(member.peer)
                    return (bytes, failure)
                case .corrupt: failure.corrupt.insert(member.peer)
                case .unreachable: failure.unreachable.insert(member.peer)
                case .absent, .hint: break
                }
            }
        }
    }

    /// What the reachable peers know about the block.
    func hints() async throws -> [SearchResponse] {
        try await withThrowingTaskGroup(of: Response.self) { group in
            for member in others where !environment.isDown(member) {
                group.addTask { try await request(.hint, from: member) }
            }
            var hints: [SearchResponse] = []
            for try await case .hint(let hint) in group { hints.append(hint) }
            return hints
        }
    }

    /// The offline disks that may hide the block. A large cluster nearly always has an offline disk,
    /// so one whose shards are all readable elsewhere does not count.
    private func offlineDisks() async throws -> ReadFailure {
        try await environment.driver.read { state in
            let down = state.holders.filter { !$0.isMember && environment.isDown($0) }
            let offline = Set(down.map(\.peer))
            return ReadFailure(
                unreachable: offline.filter {
                    !state.roots(unreadableWithout: $0, offline: offline).isEmpty
                },
                owners: DiskOwners(down))
        }
    }

    private func load(_ query: Query, from member: PeerRecord, by network: any PeerNetwork)
        async throws -> ByteBuffer?
    {
        let limit = ReadingLimits.maximumBlockByteCount
        guard query == .audit else {
            return try await network.block(cid, minimumIndex: applied, limit: limit, from: member)
        }
        do {
            let request = PeerReadRequest.audit(cid, minimumIndex: applied).encoded
            return try await network.read(request, limit: limit, from: member)
        } catch PeerError.refused(_, 404, _) {
            return nil
        }
    }

    private func request(_ query: Query, from member: PeerRecord) async throws -> Response {
        guard let network = environment.network else { return .absent }
        do {
            if query == .hint {
                let request = PeerReadRequest.search(cid, minimumIndex: applied).encoded
                let response = try await network.read(request, limit: 4096, from: member)
                return .hint(try SearchResponse(decoding: response))
            }
            guard let bytes = try await load(query, from: member, by: network) else {
                return .absent
            }
            let isIntact = try await environment.storage.hashers.run {
                try bytes.withUnsafeReadableBytes { try BlockVerifier().verifySection(cid, $0) }
            }
            if isIntact { return .block(bytes) }
            environment.log.error(
                "a server sent a corrupt block",
                metadata: ["peer": "\(member.peer)", "block": "\(cid)"])
            return .corrupt
        } catch PeerError.corrupt(_, let message) {
            environment.log.error(
                "a server has a corrupt block",
                metadata: ["peer": "\(member.peer)", "block": "\(cid)", "error": "\(message)"])
            return .corrupt
        } catch let error where error is PeerError || error is InvalidReadMessage {
            environment.log.info(
                "cannot request a block from a server", metadata: ["error": "\(error)"])
            return .unreachable
        }
    }
}
