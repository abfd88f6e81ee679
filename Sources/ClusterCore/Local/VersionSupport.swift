import Multiformats
import Pinset

/// The cluster versions that the members advertise.
struct VersionSupport {
    var members: [PeerRecord]
    /// Has an entry for each live peer, which is `nil` for a release that advertises no version.
    var advertised: [PeerID: Int?]

    /// The highest version that every member is known to support.
    var commonVersion: Int {
        members.map { advertised[$0.peer].flatMap(\.self) ?? ClusterVersion.first }.min()
            ?? ClusterVersion.first
    }

    var withoutStoppedMembers: VersionSupport {
        VersionSupport(
            members: members.filter { advertised[$0.peer] != nil }, advertised: advertised)
    }

    /// The members that do not advertise `version`, each with the action that unblocks it.
    func blockers(of version: Int) -> [String] {
        members.compactMap { member in
            let peer = "\(member.name) (\(member.peer))"
            guard let live = advertised[member.peer] else {
                return "\(peer) is down: start or remove it"
            }
            guard let limit = live else { return "\(peer) runs an older release: upgrade it" }
            return limit >= version
                ? nil
                : "\(peer) is limited to version \(limit): upgrade it, and raise its cluster.max-version"
        }
    }
}

/// A request needs a cluster version that is not active.
package struct UpgradeRequired: Error, CustomStringConvertible {
    let feature: String
    package let version: Int
    let blockers: [String]

    package var description: String {
        (["\(feature) requires cluster version \(version)"] + blockers).joined(separator: "; ")
    }
}
