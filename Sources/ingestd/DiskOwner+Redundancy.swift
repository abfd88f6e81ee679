import ClusterCore
import IngestAPI
import Multiformats
import Pinset
import PosixIO
import Recovery
import ShardPlanner
import ShardStorage

/// Predicts the automatic redundancy, which the daemon chooses only once it has attached the disks.
extension DiskOwner {
    /// Says what new data gets with the disks that are now labelled.
    ///
    /// - Returns: `nil` if the settings name a redundancy, or if the cluster is unknown or too old.
    func redundancyReport(under configuration: DaemonConfiguration) throws -> String? {
        let files = StateFiles(in: dataDirectory)
        let version = try files.loadClusterVersion()
        guard configuration.erasure == nil, configuration.copyCount == nil,
            version ?? configuration.maxVersion >= 10,
            version != nil || configuration.cluster == nil
        else { return nil }
        var state = try PinsetState(previewing: try files.loadMemberRows())
        try assumeDisks(in: &state, under: configuration)
        let choice = state.automaticChoice
        let tolerated = ToleratedFailures(
            hosts: choice.tolerance.hosts, zones: choice.tolerance.zones,
            disks: choice.tolerance.disks)
        return "redundancy: \(choice.redundancy) (automatic); survives \(tolerated.phrase)"
    }

    /// Measures all of this daemon's holders again, because those on one file system divide its space.
    private func assumeDisks(in state: inout PinsetState, under configuration: DaemonConfiguration)
        throws
    {
        // A failed disk has no label to read, and keeps its record.
        let labels = paths.compactMap { path in (try? checkDisk(at: path)).map { (path, $0) } }
        let holderPaths = labels.map(\.0) + (configuration.storesShards ? [dataDirectory] : [])
        let sources = try holderPaths.compactMap { try SpaceSource(of: $0) }
        func capacity(of holder: PeerID, at path: String) throws -> Int {
            let holderCount = try SpaceSource(of: path)?.holderCount(among: sources) ?? 1
            let free =
                try FileSystem.loadSpace(path).freeByteCount - configuration.headroomByteCount
            let share = max(0, free) / max(1, holderCount)
            let used = state.peer(holder)?.usedByteCount ?? 0
            return min(configuration.capacityByteCount ?? .max, used + share)
        }
        let disks = try labels.map { path, label in
            DiskJoin(
                disk: label.id, owner: peer, storageID: label.storageID, path: path,
                epoch: Int(clamping: label.epoch),
                capacityByteCount: try capacity(of: label.id, at: path))
        }
        let member = PeerJoin(
            peer: peer, name: "", storageID: .random(),
            capacityByteCount: configuration.storesShards
                ? try capacity(of: peer, at: dataDirectory) : 0)
        state.assume(disks, of: member, declaring: configuration.failureDomain)
    }
}
