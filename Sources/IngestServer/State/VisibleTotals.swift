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
        let visible = try await view.describe(roots) { [token = view.token] cid, state in
            state.root(cid, seenBy: token).map {
                RootSurvey.Root(
                    cid: cid, name: $0.options.name, shards: state.census(of: $0, offline: offline))
            }
        }
        var survey = RootSurvey()
        survey.rootCount = visible.count
        survey.unhealthy = visible.filter { $0.shards.health != .healthy }
        for root in visible { survey.shards.add(root.shards) }
        return survey
    }

    func distinctShardCount() async throws -> Int {
        let layers = try await view.describe(roots) { [token = view.token] cid, state in
            state.root(cid, seenBy: token).map { state.layers(of: $0.upload) }
        }
        let shards = try await view.describe(Array(Set(layers.joined()))) {
            $1.shardCIDs(ofUpload: $0)
        }
        return Set(shards.joined()).count
    }
}
