import ClusterCore
import Hummingbird
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner

/// Reports what stopping some peers together would do to reads, uploads and quorum.
struct SafeToStopRoute: Sendable {
    let driver: any ReplicatedState
    let monitor: HealthMonitor

    var route: Route {
        Route(.get, "/peers/{id}/safe-to-stop", scopes: [.read]) {
            try .json(await assess(Set(driver.members(listedIn: $0.argument))))
        }
    }

    private func assess(_ stopped: Set<PeerID>) async throws -> SafeToStop {
        async let listed = monitor.voters(refresh: true)
        let reachability = try await monitor.reachability(refresh: true)
        let offline = reachability.offline
        let activities = UploadActivities(HealthModel(reachability).disks)
        try await driver.awaitSpareUploads(of: stopped.subtracting(offline))
        let policy = try await monitor.defaultPolicy()
        var result = try await driver.read {
            Self.effects(of: stopped, offline: offline, defaultPolicy: policy, activities, in: $0)
        }
        let observed = try await listed
        let voters = observed.members ?? [:]
        let remaining = voters.count { $0.value && !stopped.contains($0.key) }
        result.keepsQuorum = observed == .unmanaged || remaining > voters.count / 2
        result.votersDown = voters.filter { !$0.value }.map(\.key.description).sorted()
        result.isSafe = result.isSafe && result.keepsQuorum
        return result
    }

    /// Everything but the voters.
    private static func effects(
        of stopped: Set<PeerID>, offline: Set<PeerID>, defaultPolicy: AllocationPolicy,
        _ activities: UploadActivities,
        in state: PinsetState
    ) -> SafeToStop {
        let absent = offline.union(stopped)
        let roots = Set(stopped.flatMap { state.roots(unreadableWithout: $0, offline: absent) })
        let drafts = Set(stopped.flatMap { state.drafts(unreadableWithout: $0, offline: absent) })
        // Background jobs start again by themselves.
        func isInterrupted(_ upload: UploadRecord) -> Bool {
            let options = upload.options
            return state.isProgressing(upload) && !activities.isIdle(upload)
                && stopped.contains(options.coordinator) && options.purpose != .index
                && options.purpose != .compaction
                && !(options.role == .spare && offline.contains(options.coordinator))
        }
        let uploads = state.allOpenUploads.count {
            $0.leader == nil
                && UploadActivities.receivers(of: $0, in: state).contains(where: isInterrupted)
        }
        let refused = state.uploads(
            refusedWithout: stopped, offline: offline, default: defaultPolicy)
        var result = SafeToStop(
            isSafe: roots.isEmpty && drafts.isEmpty && uploads == 0 && refused.isEmpty,
            unreadableRoots: roots.sorted().map(\.description), openUploads: uploads,
            keepsQuorum: true, votersDown: [])
        result.unreadableDrafts = drafts.sorted().map(state.label(of:))
        result.rootNames = Dictionary(
            uniqueKeysWithValues: state.names(ofRoots: roots).map { ($0.key.description, $0.value) }
        )
        result.refusedUploads = refused.map {
            SafeToStop.RefusedUploads(
                redundancy: $0.policy.redundancy.description, isDefault: $0.isDefault,
                datasets: $0.datasets)
        }
        return result
    }
}
