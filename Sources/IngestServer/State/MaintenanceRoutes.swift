import ClusterCore
import Hummingbird
import IngestAPI
import PeerRuntime
import Pinset
import UploadService

/// Prepares peers for being stopped: temporarily with maintenance, permanently with demotion.
struct MaintenanceRoutes: Sendable {
    let driver: any ReplicatedState
    let monitor: HealthMonitor

    var routes: [Route] {
        [
            SafeToStopRoute(driver: driver, monitor: monitor).route,
            Route(.post, "/peers/{id}/maintenance", scopes: [.admin]) { call in
                let parameters = try MaintenanceParameters(
                    parsing: call.query(), now: .now, limit: PeerRecord.maintenanceLimit)
                try await setMaintenance(call.argument, until: LogTime(parameters.end))
                return try .json(MaintenanceDocument(until: parameters.end))
            },
            Route(.delete, "/peers/{id}/maintenance", scopes: [.admin]) { call in
                try await setMaintenance(call.argument, until: nil)
                return Response(status: .noContent)
            },
            Route(.post, "/peers/{id}/demote", scopes: [.admin]) {
                try await setDemoted($0.argument, true)
            },
            Route(.delete, "/peers/{id}/demote", scopes: [.admin]) {
                try await setDemoted($0.argument, false)
            },
        ]
    }

    private func setMaintenance(_ text: String, until end: LogTime?) async throws {
        let members = try await driver.members(listedIn: text)
        try await driver.perform(.setMaintenance(members, until: end))
    }

    private func setDemoted(_ text: String, _ isDemoted: Bool) async throws -> Response {
        let member = try await driver.member(text)
        guard try await monitor.voters(refresh: false) != .unmanaged else {
            throw Problem(
                .conflict,
                "server \(member) has no vote to give up: it is standalone or uses an external etcd"
            )
        }
        try await driver.perform(.setDemoted(member, isDemoted))
        return Response(status: .noContent)
    }
}
