import IngestAPI
import Pinset

/// The cluster-wide tokens that an ID or a name selects.
struct TokenSelection {
    /// At least one.
    let tokens: [TokenRecord]
    private let idOrName: String

    init(_ idOrName: String, among all: [TokenRecord]) throws {
        self.idOrName = idOrName
        tokens = all.first { $0.id == idOrName }.map { [$0] } ?? all.filter { $0.name == idOrName }
        guard !tokens.isEmpty else {
            let shown = RequestTarget.mayBeSecret(idOrName) ? "given" : "'\(idOrName)'"
            throw Problem(
                .notFound,
                "no cluster-wide token has the ID or name \(shown); list tokens with "
                    + "ingest-cli tokens ls, or edit api.token-file to revoke a token in that file")
        }
    }

    func valid(at time: LogTime) -> [TokenRecord] {
        tokens.filter { Self.end(of: $0) > time.millisecondsSinceEpoch }
    }

    /// The token that the others precede: it has their permissions, and outlasts them.
    func current() throws -> TokenRecord {
        guard let last = tokens.max(by: { Self.end(of: $0) < Self.end(of: $1) }),
            tokens.allSatisfy({ $0.id == last.id || Self.precedes($0, last) })
        else {
            let ids = tokens.map(\.id).joined(separator: ", ")
            throw Problem(
                .conflict,
                "\(tokens.count) tokens are named '\(idOrName)'; select one by ID: \(ids)")
        }
        return last
    }

    private static func precedes(_ token: TokenRecord, _ successor: TokenRecord) -> Bool {
        token.owner == successor.owner && token.scopes == successor.scopes
            && token.hasRestriction(of: successor) && token.sources == successor.sources
            && end(of: token) < end(of: successor)
    }

    private static func end(of token: TokenRecord) -> UInt64 {
        token.end?.millisecondsSinceEpoch ?? .max
    }
}
