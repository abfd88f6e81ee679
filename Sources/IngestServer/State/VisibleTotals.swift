import IngestAPI
import Multiformats
import Pinset
import ShardPlanner

/// The counts of an overview or a health report for a token that is restricted to datasets.
struct VisibleTotals {
    private struct Assessed<Subject: Sendable>: Sendable {
        let subject: Subject
        let census: ShardCensus
        let tolerance: FailureTolerance?
        let layers: [UploadID]
    }

    private let view: StateView
    private let roots: [CID]
    private let datasets: [DatasetID]

    init(in view: StateView) async throws {
        self.view = view
        roots = try await DatasetSearch("").roots(in: view, preferring: [], limit: .max)
        datasets = try await view.read { [token = view.token] state in
            state.datasets(limit: .max) { token?.maySee(name: $0.name, owner: $0.owner) != false }
                .map(\.id)
        }
    }

    func userDraftCount() async throws -> Int {
        try await view.describe(datasets) { $1.userDrafts(of: $0).count }.reduce(0, +)
    }

    /// The counts and the tolerance of `PinsetState.survey`, for the visible roots and drafts only.
    func survey(offline: Set<PeerID>) async throws -> RootSurvey {
        let assessor = SharedAssessor(offline: offline)
        let versions = try await assessRoots(with: assessor)
        let drafts = try await assessDrafts(with: assessor)
        var survey = RootSurvey()
        survey.rootCount = versions.count
        survey.unhealthy = versions.filter { $0.census.health != .healthy }.map {
            RootSurvey.Root(cid: $0.subject.root, name: $0.subject.name, shards: $0.census)
        }
        for draft in drafts where draft.census.health != .healthy {
            survey.unhealthyDrafts[draft.subject] = draft.census
        }
        survey.toleratedFailures = Self.weakest(
            of: versions.compactMap(\.tolerance) + drafts.compactMap(\.tolerance))
        let layers = Set(versions.flatMap(\.layers) + drafts.flatMap(\.layers))
        let shards = Set(
            try await view.describe(Array(layers)) { $1.shardCIDs(ofUpload: $0) }.joined())
        survey.shards = try await view.read { state in
            assessor.use { $0.census(ofDistinct: shards, in: state) }
        }
        return survey
    }

    private func assessRoots(with assessor: SharedAssessor) async throws
        -> [Assessed<(root: CID, name: String)>]
    {
        try await view.assess(roots, with: assessor) { [token = view.token] cid, assessor, state in
            guard let root = state.root(cid, seenBy: token) else { return nil }
            let condition = assessor.condition(of: root, in: state)
            return Assessed(
                subject: (cid, root.options.name), census: condition.census,
                tolerance: condition.toleratedFailures, layers: state.layers(of: root.upload))
        }
    }

    /// Includes internal drafts, and the attributes of versions.
    private func assessDrafts(with assessor: SharedAssessor) async throws -> [Assessed<DraftID>] {
        let found = try await view.assess(datasets, with: assessor) { id, assessor, state in
            let drafts = state.drafts(of: id) + [state.attributeDraft(of: id)].compactMap(\.self)
            return drafts.map { draft in
                Assessed(
                    subject: draft.id, census: assessor.census(of: draft, in: state),
                    tolerance: assessor.toleratedFailures(of: draft, in: state),
                    layers: draft.writes.flatMap { state.layers(of: $0.id) })
            }
        }
        return Array(found.joined())
    }

    private static func weakest(of tolerances: [FailureTolerance]) -> FailureTolerance? {
        guard let hosts = tolerances.map(\.hosts).min(), let zones = tolerances.map(\.zones).min()
        else { return nil }
        return FailureTolerance(
            hosts: hosts, zones: zones, disks: tolerances.compactMap(\.disks).min())
    }
}
