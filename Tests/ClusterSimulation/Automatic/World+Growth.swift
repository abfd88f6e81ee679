import Pinset
import ShardPlanner

/// A cluster whose users name no redundancy and change no setting.
extension World {
    func scheduleGrowth(by plan: GrowthPlan) {
        for (peer, server) in zip(peers, plan.servers) {
            after(server.startTime, "power on") { peer.start() }
            for time in server.diskTimes where time > 0 {
                after(time, "add a disk") { [unowned self] in addDisk(to: peer) }
            }
        }
    }

    /// The version that housekeeping is to activate now.
    var dueVersion: Int {
        if mistake == .staysAtVersion9 || mistake == .mergesWithoutGuard { return 9 }
        return now >= scenario.upgradeTime ? ClusterVersion.newest : 9
    }

    /// Only a cluster that is still being upgraded may keep the default of version 9.
    func promisesProtection(in state: PinsetState) -> Bool {
        state.clusterVersion >= 10 || scenario.growth?.startsAtVersion9 == false
    }

    /// Like `DefaultRedundancy` with default settings.
    func defaultRedundancy(of name: String, in state: PinsetState) -> Redundancy {
        let current = state.dataset(named: name, owner: nil).flatMap(state.redundancy)
        let redundancy = current ?? state.automaticRedundancy(on: [])
        guard mistake == .outageStopsWrites, let scheme = redundancy.scheme else {
            return redundancy
        }
        return .erasure(scheme)
    }

    /// The default of `cluster.refuse-weaker-placement`. The other mode turns it off.
    var refusesWeakerPlacement: Bool {
        scenario.growth != nil && mistake != .acceptsWeakerPlacement
    }
}
