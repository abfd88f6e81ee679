import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import PosixIO
import ShardStorage
import Synchronization

/// Passes a transfer to its holder: directly within this daemon, and over the network otherwise.
package final class TransferRouter: Sendable {
    private let peer: PeerID
    /// `nil` for a standalone daemon.
    let network: (any PeerNetwork)?
    private let stallLimit: Duration
    /// The holders of this daemon that accept files. Disks come and go during transfers.
    private let local = Mutex<[PeerID: TransferEnvironment]>([:])

    init(peer: PeerID, network: (any PeerNetwork)?, timers: Timers) {
        self.peer = peer
        self.network = network
        stallLimit = timers.diskStall
    }

    func insert(_ holder: TransferEnvironment) { local.withLock { $0[holder.id] = holder } }
    func remove(_ holder: PeerID) { _ = local.withLock { $0.removeValue(forKey: holder) } }

    /// The intake of one of this daemon's holders.
    ///
    /// - Throws: `DiskOffline`.
    package func intake(of holder: PeerID) throws -> ShardIntake {
        ShardIntake(try environment(of: holder))
    }

    /// Whether a holder would probably keep a transfer waiting, so that others should be preferred.
    func isSilent(_ holder: PeerID) -> Bool {
        guard holder != peer else { return false }
        guard let workers = local.withLock({ $0[holder]?.storage.workers }) else {
            return network?.isSilent(holder) == true
        }
        return workers.stallDuration > stallLimit
    }

    /// The holders that are silent or whose daemon is, and this daemon's disks that are not open.
    func unreachableHolders(in state: PinsetState) -> Set<PeerID> {
        let holders = state.holders
        let closed = local.withLock { open in
            holders.filter { $0.disk?.owner == peer && open[$0.peer] == nil }
        }
        let silent = (state.members + holders).filter { isSilent($0.peer) }
        return state.withDisks(Set((closed + silent).map(\.peer)))
    }

    /// Stores a file and returns the unverified receipt.
    ///
    /// - Parameter isHashed: This process has computed the CIDs of the blocks from the same memory.
    /// - Throws: `PeerError` for a failure of the holder. Errors of `body` are rethrown unchanged.
    func send<Body: AsyncSequence & Sendable>(
        _ transfer: ShardTransfer, body: Body, isHashed: Bool = false, to holder: PeerRecord
    ) async throws -> SignedReceipt where Body.Element == ByteBuffer {
        guard holder.owner == peer else {
            guard let network else { throw PeerError.noAddress(holder.peer) }
            return try await network.send(transfer, body: body, to: holder)
        }
        do {
            let environment = try environment(of: holder.peer)
            var intake =
                isHashed ? ShardIntake(forOwnBlocks: environment) : ShardIntake(environment)
            intake.signsReceipts = false
            return try await intake.take(transfer, body: OutgoingBody(base: body))
        } catch let error as OutgoingBodyError {
            throw error.cause
        } catch  where !error.stopsWorker {
            let isOfDisk = error is DiskOffline || error is PosixIO.IOError
            throw PeerError.refused(holder.peer, status: isOfDisk ? 500 : 409, message: "\(error)")
        }
    }

    /// Like `send`, but verifies that the receipt is for `file`.
    func store<Body: AsyncSequence & Sendable>(
        _ transfer: ShardTransfer, body: Body, as file: CID, on holder: PeerRecord
    ) async throws -> Receipt where Body.Element == ByteBuffer {
        try await send(transfer, body: body, to: holder).verified(
            shard: file, upload: transfer.upload, number: transfer.number, from: holder.peer,
            signedBy: holder.owner)
    }

    private func environment(of holder: PeerID) throws -> TransferEnvironment {
        guard let environment = local.withLock({ $0[holder] }) else {
            throw DiskOffline("\(holder)", .missing, "server \(peer) does not have it open")
        }
        return environment
    }
}
