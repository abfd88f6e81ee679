import IngestAPI
import Multiformats
import Pinset

/// The query of a list of pins: `filter`, `limit`, `after`, `cids`, `name`, `owner`, `own`.
package struct ListQuery: Sendable {
    /// The largest page; the rest is requested with `after`.
    package static let pageLimit = 100_000

    package var types: Set<PinType>
    var limit: Int
    /// Whether the client pages through the list itself.
    var hasLimit = false
    var after: PinCursor?
    package var cids: [CID]?
    package var name: String?
    package var owner: String?
    /// Selects the token's owner, which a client does not otherwise know.
    private var isOwn = false
    /// The list omits what this token may not see.
    package var token: TokenRecord?
    /// Only what was removed and can be brought back.
    var isRemoved = false
    private let maximumLimit: Int

    package init(types: Set<PinType>, limit: Int) {
        self.types = types
        self.limit = limit
        maximumLimit = limit
    }

    func page(in state: PinsetState) -> PinPage {
        let owner = isOwn ? token?.owner ?? PinsetState.noOwner : owner
        return state.pins(
            of: types, named: name, owner: owner, seenBy: token, after: after, limit: limit)
    }

    package mutating func read(_ query: [QueryItem]) throws {
        for item in query {
            let value = item.value ?? ""
            switch item.name {
            // ipfs-cluster's client sends them always.
            case "filter" where value.isEmpty, "cids" where value.isEmpty: break
            // No pin is in this state any more.
            case "filter" where value == PinState.unpinning.rawValue:
                (isRemoved, types) = (true, [])
            case "filter": types = try Self.types(value)
            case "name": name = value
            case "owner": owner = value
            case "own":
                guard let flag = Bool(value) else {
                    throw Problem(.badParameter, "own '\(value.prefix(40))' is not true or false")
                }
                isOwn = flag
            case "limit":
                guard let number = Int(value), (1...maximumLimit).contains(number) else {
                    throw Problem(
                        .badParameter,
                        "limit '\(value.prefix(40))' is not a number from 1 to \(maximumLimit)")
                }
                (limit, hasLimit) = (number, true)
            case "after":
                guard let cursor = PinCursor(value) else { throw Problem.badCursor(value) }
                after = cursor
            case "cids":
                cids = try value.split(separator: ",").map { try CID(String($0)) }
            case "local", "stream-channels", "stream":
                break  // sent by ipfs-cluster's clients; one peer answers alike either way
            default:
                let known = ["filter", "limit", "after", "cids", "name", "owner", "local"]
                let nearest = EditDistance.nearest(to: item.name, among: known) ?? known[0]
                throw Problem(
                    .badParameter,
                    "unknown parameter '\(item.name.prefix(40))'; did you mean '\(nearest)'?")
            }
        }
    }

    private static func types(_ text: String) throws -> Set<PinType> {
        var types: Set<PinType> = []
        for word in text.split(separator: ",") {
            if word == "all" {
                types.formUnion(PinType.allCases)
            } else if let type = PinType(rawValue: String(word)) {
                types.insert(type)
            } else if ["error", "queued"].contains(word) {
                // Several states, in none of which a pin is here.
            } else if PinState(rawValue: String(word)) != nil {
                // A state of ipfs-cluster's status lists: all that is pinned here is in it or not.
                if word == "sharded" || word == "pinned" { types.insert(.meta) }
            } else {
                let known = PinType.allCases.map(\.rawValue).joined(separator: ", ")
                throw Problem(
                    .badParameter,
                    "filter '\(word.prefix(40))' is unknown; expected one of all, \(known)")
            }
        }
        return types
    }
}

extension Problem {
    static func badCursor(_ text: String) -> Problem {
        Problem(.badParameter, "after '\(text.prefix(80))' is not a cursor from X-Next-After")
    }
}
