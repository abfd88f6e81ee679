import Foundation
import Multiformats
import Pinset

/// Selects roots by parts of their names and CIDs, or by the complete CID of one of their shards.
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
            let roots = try await view.read { $0.pins(for: cid).map(\.root) }
            return Array(roots.filter { seen.insert($0).inserted }.prefix(limit))
        }
        var found: [CID] = []
        var batch = try await view.read { state in preferred.compactMap { state.root($0) } }
        var cursor: CID?
        repeat {
            found += batch.filter { matches($0) && seen.insert($0.root).inserted }.map(\.root)
            if found.count >= limit { break }
            batch = try await view.read { [cursor] in
                $0.roots(after: cursor, limit: Self.rootsPerRead)
            }
            cursor = batch.last?.root
        } while cursor != nil
        return Array(found.prefix(limit))
    }

    private func matches(_ record: RootRecord) -> Bool {
        words.allSatisfy { word in
            record.options.name.lowercased().contains(word)
                || word.count >= Self.shortestCIDPart
                    && record.root.description.lowercased().contains(word)
        }
    }
}
