import ShardPlanner
import Synchronization

/// Caches the matrices of degraded reads, which decode from the same fragments while a peer is down.
package final class DecodingMatrices: Sendable {
    /// A matrix takes at most 1 KiB.
    static let capacity = 512

    private struct Key: Hashable {
        let dataCount: Int
        let parityCount: Int
        let sources: [Int]
        let target: Int
    }

    /// Locked because any hashing thread decodes.
    private let matrices = Mutex<[Key: CodingMatrix]>([:])

    package init() {}

    var count: Int { matrices.withLock { $0.count } }

    /// Returns the matrix that computes the fragment `target` from the fragments `sources`.
    package func matrix(
        for target: Int, from sources: [Int], of layout: FragmentLayout
    ) throws(ErasureError) -> CodingMatrix {
        let key = Key(
            dataCount: layout.dataCount, parityCount: layout.parityCount, sources: sources,
            target: target)
        if let known = matrices.withLock({ $0[key] }) { return known }
        let matrix = try ErasureCodec(dataCount: key.dataCount, parityCount: key.parityCount)
            .decoder(sources: sources, targets: [target])
        matrices.withLock { matrices in
            if matrices.count >= Self.capacity { matrices.removeAll() }
            matrices[key] = matrix
        }
        return matrix
    }
}
