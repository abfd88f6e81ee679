import IngestAPI
import Pinset

/// The cluster-wide tokens that an ID or a name selects.
///
/// A name selects several tokens only if they look like a token and its predecessors: they have
/// the same permissions, and one of them outlasts the others.
struct TokenSelection {
    /// The token that expires last.
    let current: TokenRecord
    let predecessors: [TokenRecord]

    init(_ idOrName: String, among tokens: [TokenRecord]) throws {
        let named =
            tokens.first { $0.id == idOrName }.map { [$0] } ?? tokens.filter { $0.name == idOrName }
        guard let current = named.max(by: { Self.end(of: $0) < Self.end(of: $1) }) else {
            let shown = RequestTarget.mayBeSecret(idOrName) ? "given" : "'\(idOrName)'"
            throw Problem(
                .notFound,
                "no cluster-wide token has the ID or name \(shown); list tokens with "
                    + "ingest-cli tokens ls, or edit api.token-file to revoke a token in that file")
        }
        self.current = current
        predecessors = named.filter { $0.id != current.id }
        guard predecessors.allSatisfy({ Self.precedes($0, current) }) else {
            let ids = named.map(\.id).joined(separator: ", ")
            throw Problem(
                .conflict, "\(named.count) tokens are named '\(idOrName)'; select one by ID: \(ids)"
            )
        }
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
