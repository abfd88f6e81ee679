import IngestAPI
import Multiformats
import Pinset

/// The counts of an overview for a token that is restricted to datasets.
struct VisibleTotals {
    private let view: StateView
    private let roots: [CID]

    init(in view: StateView) async throws {
        self.view = view
        roots = try await DatasetSearch("").roots(in: view, preferring: [], limit: .max)
    }

    /// The root and shard counts of `PinsetState.survey`, for the visible roots only.
    func survey(offline: Set<PeerID>) async throws -> RootSurvey {
        let assessor = SharedAssessor(offline: offline)
        let visible = try await view.assess(roots, with: assessor) {
            [token = view.token] cid, assessor, state in
            state.root(cid, seenBy: token).map {
                RootSurvey.Root(
                    cid: cid, name: $0.options.name,
                    shards: assessor.condition(of: $0, in: state).census)
            }
        }
        var survey = RootSurvey()
        survey.rootCount = visible.count
        survey.unhealthy = visible.filter { $0.shards.health != .healthy }
        let shards = try await distinctShards()
        survey.shards = try await view.read { state in
            assessor.use { $0.census(ofDistinct: shards, in: state) }
        }
        return survey
    }

    private func distinctShards() async throws -> Set<CID> {
        let layers = try await view.describe(roots) { [token = view.token] cid, state in
            state.root(cid, seenBy: token).map { state.layers(of: $0.upload) }
        }
        let shards = try await view.describe(Array(Set(layers.joined()))) {
            $1.shardCIDs(ofUpload: $0)
        }
        return Set(shards.joined())
    }
}
