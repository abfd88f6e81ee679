import Logging
import Multiformats
import Pinset
import PosixIO
import ShardStorage

/// Protects files from a state that was just received from other peers. That state may belong to
/// another cluster or be outdated, so a file that it does not know may be the only replica.
struct UnknownFiles {
    let peer: PeerID
    let driver: any ReplicatedState
    let storage: LocalStorage
    let log: Logger

    func setAside() async throws {
        let (store, roots) = (storage.store, storage.roots)
        let present = store.copies.filter { !store.isClaimed($0) }
        let records = roots.uploads
        let (copies, uploads) = try await driver.read { [peer] state in
            let copies = present.filter {
                state.shard($0.shard) == nil && state.pendingDrop(of: $0.shard, on: peer) == nil
            }
            return (copies, records.filter { !state.knows($0) })
        }
        if copies.isEmpty, uploads.isEmpty { return }
        // The name is fixed, so that an interrupted move continues in the same folder.
        let folder = store.dataDirectory + "/unknown"
        try await storage.workers.run {
            try FileSystem.makeDirectory(folder)
            for name in ["shards", "roots"] { try FileSystem.makeDirectory("\(folder)/\(name)") }
            try roots.setAside(Array(uploads), in: folder + "/roots")
            try store.setAside(copies, in: folder + "/shards")
        }
        log.warning(
            """
            moved aside shards and root records that are not in the newly received cluster state. To \
            inspect them, run: ingestd init --data FOLDER, ingestd rebuild --data FOLDER, ingestd --data FOLDER
            """,
            metadata: [
                "folder": "\(folder)", "shards": "\(copies.count)", "roots": "\(uploads.count)",
            ])
    }
}
