import Hummingbird
import IngestAPI
import PeerRuntime
import Pinset

extension CatalogRoutes {
    /// Removes the versions that the rules do not keep. A purge also deletes those that were
    /// removed earlier.
    func prune(_ call: APICall, _ parameters: CatalogParameters) async throws -> Response {
        let dataset = try await dataset(of: call, requiring: parameters.isDryRun ? nil : .remove)
        let window = try editor.undoWindow(of: call, default: dataset.policy.undoDuration)
        guard !parameters.purges || window == nil else {
            throw Problem(.badParameter, "purge deletes permanently, so it requires keep-for=none")
        }
        if window == nil, !parameters.isDryRun {
            try await checkOwnerIsNamed(of: dataset, in: call)
        }
        let view = try await views.open()
        let rules = try rules(for: parameters, of: dataset)
        let now = try await editor.clock.synchronizeClusterTime()
        let (plan, purged) = try await view.read { state in
            (
                PrunePlan(dataset.id, rules, in: state, offline: view.offline, at: now),
                parameters.purges ? state.versions(of: dataset.id, removed: true) : []
            )
        }
        guard !plan.isBlocked, purged.isEmpty || plan.keepsAvailableVersion else {
            throw Problem(
                .conflict,
                (plan.verdicts.isEmpty
                    ? "no version would remain" : "every version that would remain is unavailable")
                    + ", so nothing was removed; check ingest-cli health, or remove versions with "
                    + "dataset rm NAME@VERSION")
        }
        let end =
            parameters.isDryRun ? nil : try await editor.end(ofUndoWindow: window, for: call.token)
        let verdicts = plan.verdicts + purged.map { RetentionVerdict(claim: $0, reasons: []) }
        let documents = try await view.assess(verdicts) { verdict, assessor, state in
            var document = CatalogVersion(verdict.claim, in: state, with: &assessor)
            document?.kept = verdict.isKept
            document?.reasons =
                verdict.claim.isLive ? verdict.reasons.map(\.rawValue) : [CatalogVersion.purged]
            return verdict.isKept ? document : document?.removed(until: end)
        }
        if !parameters.isDryRun {
            try await plan.apply(with: editor, until: end, purging: purged)
        }
        return try .lines(documents)
    }

    private func rules(for parameters: CatalogParameters, of dataset: Dataset) throws -> Retention {
        let given = parameters.retention
        let rules = given.isEmpty ? dataset.policy.retention : Retention().overridden(by: given)
        guard rules.isEmpty else { return rules }
        if parameters.purges, given.isEmpty { return Retention(last: .max) }
        throw Problem(
            .badParameter,
            "no retention rule applies to '\(dataset.name)'; specify keep-within, or keep-last, "
                + "keep-hourly, keep-daily, keep-weekly or keep-monthly with a count of at least 1")
    }
}
