import Logging
import Multiformats
import Pinset
import PosixIO
import ShardPlanner
import ShardStorage

/// The folder for files that the state does not account for at startup. The state may be outdated
/// or belong to another cluster, so such a file may be the only replica.
struct UnknownFiles {
    let storage: LocalStorage
    let log: Logger

    /// The name is fixed, so that an interrupted move continues in the same folder.
    private var folder: String { storage.store.dataDirectory + "/unknown" }

    func countShards() async throws -> Int {
        try await storage.workers.run { try FileSystem.loadNames(ifPresent: folder + "/shards") }
            .count
    }

    /// Moves shard files and root records to the folder.
    func setAside(_ copies: [ShardCopyID] = [], records: [UploadID] = []) async throws {
        if copies.isEmpty, records.isEmpty { return }
        try await storage.workers.run {
            try makeFolders()
            try storage.roots.setAside(records)
            try storage.store.setAside(copies, in: folder + "/shards")
        }
        log.warning(
            """
            moved aside files that the state does not list. They may be left from an interrupted \
            upload, or belong to a dataset that is missing; see "Recover in place" in the manual
            """,
            metadata: [
                "folder": "\(folder)", "shards": "\(copies.count)", "roots": "\(records.count)",
            ])
    }

    /// Keeps the current content of all root records in the folder.
    func preserveRecords() async throws {
        try await storage.workers.run {
            try makeFolders()
            try storage.roots.preserve()
        }
    }

    private func makeFolders() throws {
        try FileSystem.makeDirectory(folder)
        for name in ["shards", "roots"] { try FileSystem.makeDirectory("\(folder)/\(name)") }
    }
}
