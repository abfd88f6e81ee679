import Multiformats
import PeerRuntime
import PeerTransport
import Pinset
import PosixIO
import Recovery

/// A stopped daemon whose data directory is about to become a disk of another member.
///
/// The label fences the daemon immediately, so this refuses what the state would refuse later.
struct MergedDaemon {
    let peer: PeerID
    /// What the operator still has to know or do.
    private(set) var notes: [String] = []

    init(at path: String, into owner: DiskOwner) throws {
        peer = try PeerIdentity.load(from: path).peer
        guard peer != owner.peer else { throw DiskError.sameDisk(path, as: owner.dataDirectory) }
        guard try !NoShardsMarker(in: path).exists else { throw DiskError.storesNoShards(path) }
        // A lost or corrupt state must not prevent the rescue of the shards.
        let state = try? StateFiles(in: path).load(through: StateFiles(in: path))
        let secret = ClusterConfiguration.secretFile(in: path)
        if try FileSystem.loadStatus(secret) != nil {
            guard try ClusterKeyring.load(from: secret).fingerprint == owner.cluster else {
                throw DiskError.notInCluster(path)
            }
        } else if state?.member(owner.peer) == nil {
            // With an external etcd, a flag may have named the secret.
            throw DiskError.notInCluster(path)
        }
        guard let state else { return }
        guard state.rules.hasDisks else {
            throw DiskError.oldVersion(path, state.clusterVersion)
        }
        let disks = state.holders(of: peer).compactMap(\.disk?.path)
        if !disks.isEmpty {
            notes.append(
                "it is attached only after its disks have been added too: "
                    + disks.sorted().joined(separator: " "))
        }
        let count = state.allOpenUploads.count {
            $0.options.coordinator == peer && $0.options.purpose == .content
                && $0.options.role != .spare
        }
        if count > 0 { notes.append("\(count) uploads that were open on that daemon are aborted") }
    }
}
