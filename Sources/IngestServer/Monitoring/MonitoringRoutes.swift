import HTTPTypes
import Hummingbird
import IngestAPI
import PeerRuntime
import Pinset

/// Probes, versions, the health report and metrics. None of them needs quorum to respond.
struct MonitoringRoutes: Sendable {
    let driver: any ReplicatedState
    let monitor: HealthMonitor
    let collector: MetricsCollector
    let isVoterReady: @Sendable () -> Bool

    var routes: [Route] {
        [
            Route(.get, "/livez", scopes: [], freshness: .local, availability: .always) { _ in
                .text("alive\n")
            },
            Route(.get, "/readyz", scopes: [], freshness: .local, availability: .whenReady) {
                call in
                if try call.query().contains(where: { $0.name == "writes" }),
                    try await !monitor.hasQuorum()
                {
                    throw Problem(
                        .unavailable, "this server cannot reach the log, so it serves only reads",
                        retryAfterSeconds: 1)
                }
                // A rolling update stops the next voter as soon as this succeeds.
                guard isVoterReady() else {
                    throw Problem(
                        .unavailable,
                        "this server is a voter, but its etcd has not rejoined the others yet; if "
                            + "this persists, run `ingest-cli health`", retryAfterSeconds: 1)
                }
                return .text("ready\n")
            },
            Route(
                .get, "/version", scopes: [.read, .ingest], freshness: .local,
                availability: .always,
                traits: .filtersByToken
            ) { _ in try .json(VersionDocument(version: Version.text)) },
            Route(
                .post, "/api/v0/version", scopes: [.read, .ingest], freshness: .local,
                availability: .always, traits: [.kuboErrors, .filtersByToken]
            ) { _ in try .json(KuboVersionDocument()) },
            Route(
                .get, "/health/report", scopes: [.read], freshness: .local, traits: .filtersByToken
            ) { call in
                try .json(await report(for: call.token))
            },
            Route(.get, ConnectionsDocument.path, scopes: [.read], freshness: .local) { _ in
                try .json(await monitor.connections())
            },
            Route(.get, "/metrics", scopes: [.metrics], freshness: .local, availability: .always) {
                _ in
                .text(
                    try await collector.scrape(), type: "text/plain; version=0.0.4; charset=utf-8")
            },
        ]
    }

    private func report(for token: TokenRecord?) async throws -> HealthReport {
        guard let token, token.isRestricted else { return try await monitor.report(refresh: true) }
        let cluster = try await monitor.observe(refresh: true)
        var view = StateView(driver: driver, past: nil, offline: cluster.offlineHolders)
        view.token = token
        let totals = try await VisibleTotals(in: view)
        let survey = try await totals.survey(offline: view.offline)
        let draftCount = try await totals.userDraftCount()
        var visible = try await view.read {
            RestrictedHealth.Visible(
                survey, userDraftCount: draftCount, of: cluster, for: token, in: $0)
        }
        let lacksQuota = visible.quota?.isUsedUp == true
        if lacksQuota || cluster.placementFailure != nil {
            visible.idleData = try await monitor.idleData(
                holding: lacksQuota ? .quota : .space, for: token)
        }
        return RestrictedHealth(cluster, visible: visible).report
    }
}
