import ShardPlanner

/// A systematic Reed-Solomon code over GF(256) with the polynomial 0x11d.
///
/// Parity fragment `n` is the sum of `data[j] / (n xor j)`. This is a Cauchy matrix, so any
/// `dataCount` fragments determine all others.
package struct ErasureCodec: Sendable {
    package let dataCount: Int
    package let parityCount: Int
    let parity: CodingMatrix
    private let arithmetic: FieldArithmetic
    /// One row of `dataCount` factors for each fragment.
    private let generator: [UInt8]

    package init(
        dataCount: Int, parityCount: Int, using arithmetic: FieldArithmetic = .preferred
    ) throws(ErasureError) {
        guard FragmentLayout.isValid(dataCount: dataCount, parityCount: parityCount) else {
            throw .invalidScheme(dataCount: dataCount, parityCount: parityCount)
        }
        var generator = [UInt8](repeating: 0, count: (dataCount + parityCount) * dataCount)
        arithmetic.generateCauchyMatrix(
            &generator, Int32(dataCount + parityCount), Int32(dataCount))
        self.dataCount = dataCount
        self.parityCount = parityCount
        self.arithmetic = arithmetic
        self.generator = generator
        parity = CodingMatrix(
            coefficients: Array(generator.suffix(parityCount * dataCount)), sourceCount: dataCount,
            arithmetic: arithmetic)
    }

    package var fragmentCount: Int { dataCount + parityCount }

    /// Returns the matrix that computes the fragments `targets` from the fragments `sources`.
    ///
    /// - Parameter sources: Exactly `dataCount` distinct fragment numbers, in any order.
    package func decoder(sources: [Int], targets: [Int]) throws(ErasureError) -> CodingMatrix {
        let numbers = 0..<fragmentCount
        guard sources.count == dataCount, Set(sources).count == dataCount,
            sources.allSatisfy({ numbers.contains($0) })
        else { throw .invalidFragments(sources, dataCount: dataCount, parityCount: parityCount) }
        guard targets.allSatisfy({ numbers.contains($0) }) else {
            throw .invalidFragments(targets, dataCount: dataCount, parityCount: parityCount)
        }
        var selected: [UInt8] = sources.flatMap { factors(of: $0) }
        var inverse = selected
        let status = arithmetic.invertMatrix(&selected, &inverse, Int32(dataCount))
        precondition(status == 0, "distinct rows of a Cauchy generator are independent")
        return CodingMatrix(
            coefficients: targets.flatMap { multiply(factors(of: $0), by: inverse) },
            sourceCount: dataCount, arithmetic: arithmetic)
    }

    private func factors(of fragment: Int) -> ArraySlice<UInt8> {
        generator[fragment * dataCount..<(fragment + 1) * dataCount]
    }

    private func multiply(_ vector: ArraySlice<UInt8>, by matrix: [UInt8]) -> [UInt8] {
        var product = [UInt8](repeating: 0, count: dataCount)
        for (row, factor) in vector.enumerated() {
            for column in 0..<dataCount {
                product[column] ^= arithmetic.multiply(factor, matrix[row * dataCount + column])
            }
        }
        return product
    }
}
