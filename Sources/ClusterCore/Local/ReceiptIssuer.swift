import Logging
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import ShardStorage

/// Receipts for whole roots.
package struct ReceiptIssuer: Sendable {
    private let identity: PeerIdentity
    private let driver: any ReplicatedState
    private let client: (any PeerNetwork)?
    private let store: ShardStore
    private let disks: DiskTable
    private let log: Logger

    private var id: PeerID { identity.peer }

    package init(
        identity: PeerIdentity, driver: any ReplicatedState, client: (any PeerNetwork)?,
        store: ShardStore, disks: DiskTable, log: Logger
    ) {
        self.identity = identity
        self.driver = driver
        self.client = client
        self.store = store
        self.disks = disks
        self.log = log
    }

    /// What all peers that are up and have shards of a root sign for now.
    ///
    /// - Parameter version: A version to name in the receipt.
    /// - Returns: `nil` when the root is not pinned, or is not that of the version.
    /// - Throws: `ReceiptIncomplete` while nobody who answers has some shard.
    package func receipt(of root: CID, naming version: RootReceipt.Version? = nil) async throws
        -> RootReceipt?
    {
        var excluded: Set<PeerID> = []
        while true {
            let (draft, members) = try await driver.read { [id, excluded] state in
                let able = state.members.filter { $0.status == .up && !excluded.contains($0.peer) }
                let files = (state.shards(ofRoot: root) ?? []).flatMap { state.files(of: $0) }
                let holders = Set(files.flatMap(\.copies).filter(\.isGood).map(\.peer))
                let owners = state.owners(of: holders.filter { state.peer($0)?.disk?.fault == nil })
                // A root without shards carries its content in its CID.
                let signers = able.filter {
                    holders.isEmpty ? $0.peer == id : owners.contains($0.peer)
                }
                return (
                    state.receipt(
                        of: root, naming: version, by: signers.map(\.peer), at: state.appliedIndex),
                    signers
                )
            }
            guard var receipt = draft else { return nil }
            let signers = receipt.holders(signedBy: Set(receipt.peers.indices))
            if let shard = receipt.shards.first(where: { $0.strength(on: signers) == 0 }) {
                throw ReceiptIncomplete(
                    shard: shard.cid, silent: excluded.sorted(), isCoded: !shard.fragments.isEmpty)
            }
            let statement = receipt.statement
            var signatures: [[UInt8]] = []
            for member in members {
                do {
                    let signature =
                        if member.peer != id, let client {
                            try await client.signature(under: statement, of: member)
                        } else {
                            try await sign(receipt)
                        }
                    signatures.append(signature)
                } catch let error as PeerError {
                    log.warning(
                        "server did not sign the receipt; omitting it",
                        metadata: ["error": "\(error)"])
                    excluded.insert(member.peer)
                    break
                }
            }
            guard signatures.count == members.count else { continue }
            receipt.signatures = signatures
            return receipt
        }
    }

    /// Signs what this peer's own state and disks say, too.
    ///
    /// - Parameter receipt: Without signatures.
    /// - Throws: `ReceiptRefused` when they do not.
    package func sign(_ receipt: RootReceipt) async throws -> [UInt8] {
        let files: [CID] = receipt.shards.flatMap { [$0.cid] + $0.fragments.map(\.cid) }
        let (known, copies) = try await driver.read { [id] state in
            var copies: [PeerID: [ShardCopyID]] = [:]
            let own = Set(receipt.disks.map(\.id).filter { state.owner(of: $0) == id } + [id])
            for cid in files {
                for copy in state.shard(cid)?.copies ?? []
                where copy.isGood && own.contains(copy.peer) {
                    copies[copy.peer, default: []].append(
                        ShardCopyID(shard: cid, generation: copy.generation))
                }
            }
            let known = state.receipt(
                of: receipt.root, naming: receipt.version, by: receipt.peers,
                at: LogIndex(rawValue: receipt.logIndex))
            return (known, copies)
        }
        guard known == receipt else { throw ReceiptRefused(root: receipt.root) }
        for (holder, expected) in copies where await !isStored(expected, on: holder) {
            throw ReceiptRefused(root: receipt.root)
        }
        return try identity.sign(Array(receipt.statement.utf8), for: .rootReceipt)
    }

    private func isStored(_ copies: [ShardCopyID], on holder: PeerID) async -> Bool {
        if holder == id { return copies.allSatisfy(store.contains) }
        guard let disk = disks[holder] else { return false }
        // The pool throws only if the disk fails meanwhile.
        return (try? await disk.workers.run { copies.allSatisfy(disk.store.contains) }) ?? false
    }
}

extension PinsetState {
    fileprivate func receipt(
        of root: CID, naming version: RootReceipt.Version?, by peers: [PeerID], at index: LogIndex
    ) -> RootReceipt? {
        guard var receipt = receipt(of: root, by: peers, at: index) else { return nil }
        guard let version else { return receipt }
        receipt.version = version
        let exists = claims(on: receipt.root).contains {
            $0.isLive && $0.options.name == version.dataset && $0.version?.number == version.number
        }
        return exists ? receipt : nil
    }
}

/// Nobody can sign for a shard of a root.
package struct ReceiptIncomplete: Error, CustomStringConvertible {
    package let shard: CID
    package let silent: [PeerID]
    let isCoded: Bool

    package var description: String {
        let problem =
            isCoded
            ? "the reachable servers have too few intact fragments"
            : "no reachable server has an intact replica"
        return "\(problem) of shard \(shard); run `ingest-cli shards ROOT` to list its holders"
    }
}

/// A peer is asked to sign for what it knows otherwise.
package struct ReceiptRefused: Error, CustomStringConvertible {
    package let root: CID

    package var description: String {
        "the receipt for root \(root) does not match this server's state or disk; retry the request"
    }
}
