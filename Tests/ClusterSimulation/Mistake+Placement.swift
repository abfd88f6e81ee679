import ClusterCore
import Pinset

extension Mistake {
    /// Makes repair ignore hosts: a new replica goes to the emptiest peer, and none is spread later.
    ///
    /// - Returns: `nil` if the action is to fail.
    func alter(_ action: RepairWorkflow.Action, in state: PinsetState) -> RepairWorkflow.Action? {
        if self == .abortsWaitingUploads,
            case .perform(.lease(.releaseReservations(let id))) = action
        {
            return .perform(.abortUpload(id, reason: "the peer that took it is lost"))
        }
        if self == .repairCrowdsHosts, case .perform(.beginRepair(_, let request)) = action,
            state.shard(request.shard)?.fragmentOf != nil, request.kind == .move,
            state.peer(request.targets[0])?.host != state.peer(request.coordinator)?.host
        {
            return nil
        }
        guard self == .repairIgnoresHosts,
            case .perform(.beginRepair(let id, var request)) = action,
            let file = state.shard(request.shard), file.fragmentOf == nil,
            let chosen = state.peer(request.targets[0])
        else { return action }
        let zones = file.copies.map { state.peer($0.peer)?.zone }
        if request.cause?.kind == .spread, zones.contains(chosen.zone) { return nil }
        if request.kind == .copy, chosen.peer != request.coordinator {
            request.targets = state.holders.filter {
                $0.zone == chosen.zone && file.copy(on: $0.peer) == nil
            }.map(\.peer)
        }
        return .perform(.beginRepair(id, request))
    }
}
