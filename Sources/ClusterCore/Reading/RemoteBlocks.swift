import Logging
import Multiformats
import NIOCore
import Pinset
import PosixIO
import Synchronization

/// Finds blocks on other peers.
///
/// Which peer has a block is not known: each is asked in turn, first the one that had the last block
/// found, since blocks of one shard are read one after the other.
package final class RemoteBlocks: Sendable {
    private let peer: LocalPeer
    private let client: any PeerNetwork
    private let lastHit = Mutex<PeerID?>(nil)

    package init(peer: LocalPeer, client: any PeerNetwork) {
        self.peer = peer
        self.client = client
    }

    /// A block, verified against its CID; `nil` when all peers were asked and none has it.
    ///
    /// - Throws: `BlockUnavailable` when a peer that could not be asked may have it, `BlockDamaged` when
    ///   all were asked and some have it, damaged.
    package func load(_ cid: CID, limit: Int) async throws -> ByteBuffer? {
        let (found, known) = try await ask(for: cid, limit: limit, .plain, unlessAt: nil)
        if let found { return found }
        // The root may have been committed a moment ago by somebody who knows more than this peer.
        return try await ask(for: cid, limit: limit, .linearizable, unlessAt: known).found
    }

    /// A block as one peer has it, verified against its CID; `nil` when it has none.
    ///
    /// - Throws: `BlockUnavailable` when it could not be asked, `BlockDamaged` when it has the block, damaged.
    package func load(_ cid: CID, limit: Int, from member: PeerID) async throws -> ByteBuffer? {
        let (other, applied) = try await peer.driver.read { state in
            (state.peer(member), state.appliedIndex)
        }
        guard let other else { return nil }
        do {
            return try await load(cid, limit: limit, from: other, applied)
        } catch let error as PeerError {
            peer.log.info(
                "cannot request a block from a peer", metadata: ["error": "\(error)"])
            throw BlockUnavailable(block: cid, silent: [member])
        }
    }

    private func load(
        _ cid: CID, limit: Int, from other: PeerRecord, _ applied: LogIndex
    ) async throws -> ByteBuffer? {
        do {
            let answer = try await client.block(
                cid, minimumIndex: applied, limit: limit, from: other)
            guard let bytes = answer else { return nil }
            if try await isIntact(bytes, cid) { return bytes }
            peer.log.error(
                "a peer sent a corrupt block",
                metadata: ["peer": "\(other.peer)", "block": "\(cid)"])
        } catch PeerError.refused(_, 500, let message) {
            // It has the block, and cannot read it as it should be.
            peer.log.error(
                "a peer has a corrupt block",
                metadata: ["peer": "\(other.peer)", "block": "\(cid)", "error": "\(message)"])
        }
        throw BlockDamaged(block: cid, peers: [other.peer])
    }

    /// - Parameter index: Where the state was when all were asked before.
    /// - Returns: The block, and where the state is now.
    private func ask(
        for cid: CID, limit: Int, _ level: ReadLevel, unlessAt index: LogIndex?
    ) async throws -> (found: ByteBuffer?, applied: LogIndex) {
        let first = lastHit.withLock { $0 }
        let (others, applied) = try await peer.driver.read(level) { [id = peer.id] state in
            (state.members.filter { $0.peer != id }, state.appliedIndex)
        }
        if applied == index { return (nil, applied) }
        // Without quorum, a peer that has restarted cannot be marked as up.
        let trustsStatus = peer.driver.isLogReachable
        var silent = others.filter { trustsStatus && $0.status != .up }.map(\.peer)
        var damaged: [PeerID] = []
        let live = others.filter { !trustsStatus || $0.status == .up }
        for other in live.sorted(by: { rank($0, after: first) < rank($1, after: first) }) {
            do {
                guard let bytes = try await load(cid, limit: limit, from: other, applied) else {
                    continue
                }
                lastHit.withLock { $0 = other.peer }
                return (bytes, applied)
            } catch is BlockDamaged {
                damaged.append(other.peer)
            } catch let error as PeerError {
                peer.log.info(
                    "cannot request a block from a peer", metadata: ["error": "\(error)"])
                silent.append(other.peer)
            }
        }
        guard silent.isEmpty else { throw BlockUnavailable(block: cid, silent: silent) }
        guard damaged.isEmpty else { throw BlockDamaged(block: cid, peers: damaged) }
        return (nil, applied)
    }

    /// Who had the last block comes first, who does not answer last.
    private func rank(_ other: PeerRecord, after lastHit: PeerID?) -> Int {
        if client.isSilent(other.peer) { return 3 }
        return other.peer == lastHit ? 0 : other.status == .up ? 1 : 2
    }

    private func isIntact(_ bytes: ByteBuffer, _ cid: CID) async throws -> Bool {
        try await peer.storage.workers.run {
            try bytes.withUnsafeReadableBytes { try BlockVerifier().verify(cid, $0) }
        }
    }
}

/// No peer that answers has a block, and others may.
package struct BlockUnavailable: Error, CustomStringConvertible {
    package let block: CID
    package let silent: [PeerID]

    package var description: String {
        "no reachable peer has an intact replica of block \(block); unreachable peers: "
            + silent.map(\.description).joined(separator: ", ")
    }
}

/// No peer has a block as it should be.
package struct BlockDamaged: Error, CustomStringConvertible {
    package let block: CID
    package let peers: [PeerID]

    package var description: String {
        "block \(block) is corrupt on every peer that has it: "
            + peers.map(\.description).joined(separator: ", ")
    }
}
