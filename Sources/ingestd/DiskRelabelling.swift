import ClusterCore
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import Recovery
import ShardStorage

/// Replaces the label of a disk whose label and its copy are both corrupt, and keeps its files.
struct DiskRelabelling {
    let label: DiskLabel
    /// Whether the state has told which disk this is.
    let isKnown: Bool

    /// The state's disk at this path counts if most of its files are here.
    init(_ path: String, for owner: DiskOwner) throws {
        let files = StateFiles(in: owner.dataDirectory)
        var state: PinsetState?
        do {
            state = try files.load(through: files)
        } catch {
            print("warning: cannot look \(path) up in the state: \(error)")
        }
        let names = Set(
            try FileSystem.loadNames(ifPresent: path + "/shards").map { $0.prefix { $0 != "." } })
        let record = state?.holders.first { record in
            guard record.owner == owner.peer, record.disk?.path == path else { return false }
            let listed = state?.holdings(of: record.peer).copies ?? []
            return 2 * listed.count { names.contains("\($0.shard)") } >= listed.count
        }
        isKnown = record != nil
        label = DiskLabel(
            id: record?.peer ?? PeerIdentity().peer, storageID: record?.storageID ?? .random(),
            cluster: owner.cluster, owner: owner.peer,
            epoch: UInt64(clamping: record?.disk?.epoch ?? 1), isAttached: isKnown)
    }

    var report: String {
        isKnown
            ? "\(label.id), label restored from the state"
            : "\(label.id), new label; its shard files are in unknown/shards, where a recovery "
                + "in place finds them"
    }

    /// Under a new ID, the daemon would delete the files of shards that other disks are thought
    /// to have.
    func setFilesAsideIfUnknown(at path: String) throws {
        guard !isKnown else { return }
        let directory = try ShardDirectory(renumbering: path)
        for folder in ["/unknown", "/unknown/shards"] {
            try FileSystem.makeDirectory(path + folder)
        }
        try directory.move(
            directory.files.values.joined().map(\.path), to: path + "/unknown/shards")
    }
}
