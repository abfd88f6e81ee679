import IngestAPI
import Multiformats
import Pinset

extension DiskDocument {
    /// - Parameter offline: The members that cannot be reached.
    init(_ holder: PeerRecord, in state: PinsetState, offline: Set<PeerID> = []) {
        self.init(
            id: holder.peer.description, peer: holder.owner.description,
            peername: state.member(holder.owner)?.name ?? "", path: holder.disk?.path)
        (zone, host) = (holder.zone, holder.host)
        self.state = DiskState(holder, offline: offline).rawValue
        fault = holder.disk?.fault.map { Fault(kind: $0.kind.rawValue, detail: $0.detail) }
        capacityBytes = UInt64(clamping: holder.capacityByteCount)
        usedBytes = UInt64(clamping: holder.usedByteCount)
        reservedBytes = UInt64(clamping: holder.reservedByteCount)
        files = holder.copyCount
    }
}

extension PinsetState {
    /// The name of the peer that serves a holder; empty if the holder is unknown.
    func peerName(of holder: PeerID) -> String { peer(owner(of: holder))?.name ?? "" }

    /// What can fail together under a name: a peer with its disks, else all peers of a host, else
    /// one disk, else all peers of a zone. Several results mean that the name is ambiguous.
    func failureCandidates(named text: String) -> [Set<PeerID>] {
        let named = members.filter { $0.name == text || $0.peer.description == text }
        guard named.isEmpty else { return named.map { withDisks([$0.peer]) } }
        let onHost = members.filter { $0.host == text }.map(\.peer)
        guard onHost.isEmpty else { return [withDisks(Set(onHost))] }
        let disks = holders.filter { !$0.isMember }
        let found = disks.map { DiskDocument($0, in: self) }.matching(text).map(\.id)
        let inZone = members.filter { $0.zone == text }.map(\.peer)
        guard found.isEmpty, !inZone.isEmpty else {
            return disks.filter { found.contains($0.peer.description) }.map { [$0.peer] }
        }
        return [withDisks(Set(inZone))]
    }
}
