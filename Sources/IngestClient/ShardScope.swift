import IngestAPI

/// The shards in which a read may find its blocks.
package enum ShardScope: Equatable, Sendable {
    case all
    /// Those of the pinned root.
    case root
    /// Those of the root's shard table with this cluster DAG.
    case layout(clusterDAG: String)

    var queryItems: [QueryItem] {
        let strict = QueryItem(name: "strict", value: "true")
        return switch self {
        case .all: []
        case .root: [strict]
        case .layout(let clusterDAG): [strict, QueryItem(name: "layout", value: clusterDAG)]
        }
    }
}
