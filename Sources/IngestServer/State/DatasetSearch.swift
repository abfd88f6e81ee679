import Foundation
import Multiformats
import Pinset

/// Selects roots by parts of any of their names and CIDs, or by the complete CID of one of their shards.
struct DatasetSearch: Sendable {
    private static let rootsPerRead = 2_000
    /// Shorter words would match most CIDs by chance.
    private static let shortestCIDPart = 6

    private let words: [String]
    private let cid: CID?

    init(_ text: String) {
        words = text.lowercased().split(whereSeparator: \.isWhitespace).map(String.init)
        // Text that is not a CID is matched by its words.
        cid = try? CID(text)
    }

    /// Up to `limit` matching roots: the preferred ones first, then the others by CID.
    func roots(in view: StateView, preferring preferred: [CID], limit: Int) async throws -> [CID] {
        var seen: Set<CID> = []
        if let cid {
            let roots = try await view.read { state in
                state.pins(for: cid).map(\.root).filter {
                    state.root($0, seenBy: view.token) != nil
                }
            }
            return Array(roots.filter { seen.insert($0).inserted }.prefix(limit))
        }
        var found: [CID] = []
        var batch = try await view.describe(preferred) { cid, state in
            state.root(cid).flatMap { matches($0, in: state, seenBy: view.token) ? $0.root : nil }
        }
        var isComplete = false
        var cursor: CID?
        while true {
            found += batch.filter { seen.insert($0).inserted }
            if found.count >= limit || isComplete { return Array(found.prefix(limit)) }
            (batch, cursor) = try await view.read { [cursor] state in
                let page = state.roots(after: cursor, limit: Self.rootsPerRead)
                let matching = page.filter { matches($0, in: state, seenBy: view.token) }
                return (matching.map(\.root), page.last?.root)
            }
            isComplete = cursor == nil
        }
    }

    private func matches(_ record: RootRecord, in state: PinsetState, seenBy token: TokenRecord?)
        -> Bool
    {
        let all =
            state.claims(on: record.root).filter(\.isLive).map(\.options)
        return all.contains { options in
            token?.maySee(options) != false
                && words.allSatisfy { word in
                    options.name.lowercased().contains(word)
                        || word.count >= Self.shortestCIDPart
                            && record.root.description.lowercased().contains(word)
                }
        }
    }
}
