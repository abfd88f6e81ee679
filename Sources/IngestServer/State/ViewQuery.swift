import IngestAPI
import Multiformats
import Pinset

/// The query parameters of the placement routes.
struct ViewQuery: Sendable {
    /// A past log index; `nil` for the present.
    private(set) var at: LogIndex?
    /// IDs or names of peers, hosts or disks to treat as failed.
    private(set) var without: [String] = []
    /// The number of the first shard to list.
    private(set) var from = 0
    private(set) var limit = Int.max
    private(set) var search = ""
    /// A root to list even if the response is truncated.
    private(set) var include: CID?

    /// - Parameter names: The parameters that the route accepts.
    init(_ items: [QueryItem], accepting names: [String]) throws {
        for item in items {
            try item.require(oneOf: names)
            let value = item.value ?? ""
            switch item.name {
            case "at": at = LogIndex(rawValue: try item.number(in: 0...UInt64.max))
            case "without": without += value.split(separator: ",").map(String.init)
            case "from": from = try item.number(in: 0...Int.max)
            case "limit": limit = try item.number(in: 1...Int.max)
            case "search": search = value
            case "include": include = try CID(value)
            default: break  // RootResolver has consumed `owner`.
            }
        }
    }
}
