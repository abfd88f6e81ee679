import Testing
import VectorInputs

@testable import ErasureCoding

/// Compares the portable code with ISA-L, which the tests require.
struct PortableArithmeticTests {
    private let library: FieldArithmetic

    init() throws { library = try FieldArithmetic(libraryAt: "libisal.so.2") }

    @Test func allProductsEqualThoseOfTheLibrary() {
        for left in UInt8.min ... .max {
            let products = [.portable, library].map { arithmetic in
                (UInt8.min ... .max).map { arithmetic.multiply(left, $0) }
            }
            #expect(products[0] == products[1], "\(left)")
        }
    }

    @Test(arguments: 1...31)
    func everyCodeGivesTheFragmentsOfTheLibraryAndRestoresThem(dataCount: Int) throws {
        var random = XorshiftStream(seed: UInt64(dataCount))
        for parityCount in 1...(32 - dataCount) {
            let row = try Row(dataCount, parityCount, byteCount: 131, encodedBy: library)
            try expectRestoration(of: row, from: Array(0..<dataCount))
            let sources = row.cells.indices.shuffled(using: &random).prefix(dataCount)
            try expectRestoration(of: row, from: Array(sources))
        }
    }

    @Test(arguments: [(2, 1), (2, 2), (2, 6), (4, 2), (4, 4), (8, 4)])
    func everyErasurePatternIsRestored(dataCount: Int, parityCount: Int) throws {
        let row = try Row(dataCount, parityCount, byteCount: 200, encodedBy: library)
        for set in 0..<(1 << row.cells.count) where set.nonzeroBitCount == dataCount {
            try expectRestoration(of: row, from: row.cells.indices.filter { set >> $0 & 1 == 1 })
        }
    }

    @Test func everyLengthIsRestored() throws {
        for byteCount in Array(0...260) + [4095, 4096, 4097, 65_537, 262_144] {
            let row = try Row(3, 2, byteCount: byteCount, encodedBy: library)
            try expectRestoration(of: row, from: [4, 1, 3])
        }
    }

    @Test func aSingularMatrixIsReported() {
        var matrix: [UInt8] = [1, 2, 2, 4]
        var inverse = matrix
        #expect(FieldArithmetic.portable.invertMatrix(&matrix, &inverse, 2) != 0)
    }

    @Test(arguments: ["libabsent.so", "libm.so.6"])
    func thePortableCodeReplacesALibraryThatCannotBeLoaded(path: String) {
        let description = FieldArithmetic.preferring(libraryAt: path).description
        #expect(description.hasPrefix("portable code") && description.contains(path))
        #expect(
            FieldArithmetic.preferring(libraryAt: "libisal.so.2").description.hasPrefix("ISA-L"))
    }

    /// Computes all fragments with the portable code.
    private func expectRestoration(of row: Row, from sources: [Int]) throws {
        let codec = try ErasureCodec(
            dataCount: sources.count, parityCount: row.cells.count - sources.count, using: .portable
        )
        let restored = try codec.decoder(sources: sources, targets: Array(row.cells.indices))
            .results(from: sources.map { row.cells[$0] }, count: row.cells.count)
        let isEqual = restored == row.cells
        #expect(isEqual, "\(row.cells.count) cells of \(row.cells[0].count) bytes from \(sources)")
    }
}

/// Random data cells, followed by their parity.
private struct Row {
    let cells: [[UInt8]]

    init(
        _ dataCount: Int, _ parityCount: Int, byteCount: Int, encodedBy arithmetic: FieldArithmetic
    )
        throws
    {
        var random = XorshiftStream(seed: UInt64(1 + byteCount + parityCount))
        let data = (0..<dataCount).map { _ in
            let words = (0...byteCount / 8).map { _ in random.next() as UInt64 }
            return words.withUnsafeBytes { Array($0.prefix(byteCount)) }
        }
        let codec = try ErasureCodec(
            dataCount: dataCount, parityCount: parityCount, using: arithmetic)
        cells = data + codec.parity.results(from: data, count: parityCount)
    }
}

extension CodingMatrix {
    /// Uses unaligned buffers, and checks that the byte after each target stays unchanged.
    fileprivate func results(from sources: [[UInt8]], count: Int) -> [[UInt8]] {
        let byteCount = sources[0].count
        let memory = UnsafeMutableRawBufferPointer.allocate(
            byteCount: (sources.count + count) * (byteCount + 1), alignment: 1)
        defer { memory.deallocate() }
        memory.initializeMemory(as: UInt8.self, repeating: 0xa5)
        let starts = stride(from: 0, to: memory.count, by: byteCount + 1)
        let buffers = starts.map {
            UnsafeMutableRawBufferPointer(rebasing: memory[$0..<$0 + byteCount])
        }
        for (buffer, source) in zip(buffers, sources) {
            source.withUnsafeBytes { buffer.copyMemory(from: $0) }
        }
        let targets = Array(buffers.suffix(count))
        apply(to: buffers.prefix(sources.count).map { UnsafeRawBufferPointer($0) }, into: targets)
        #expect(starts.allSatisfy { memory[$0 + byteCount] == 0xa5 })
        return targets.map { Array($0) }
    }
}
