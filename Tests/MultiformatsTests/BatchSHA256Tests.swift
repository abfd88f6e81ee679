import CLibcrypto
import CSHA256
import Testing

@testable import Multiformats

struct BatchSHA256Tests {
    private let input = (0..<8192).map { (index: Int) in
        UInt8(truncatingIfNeeded: index * index / 7)
    }

    @Test func everyPaddingCaseMatchesLibcryptoInBothLanes() {
        for length in 0...200 {
            for other in [0, 55, 56, 64, length, 1000] {
                compare([(0, length, 0), (0, other, 0)])
                compare([(0, other, 0), (0, length, 0)])
            }
        }
    }

    @Test func partsMayEndAnywhereInABlock() {
        for prefix in 0...65 { compare((0...130).map { (prefix, $0, $0 % 70) }) }
    }

    @Test func batchesOfAnySizeKeepTheirOrder() {
        for count in 0...35 { compare((0..<count).map { (3, $0 * 2711 % 5000, 2) }) }
    }

    @Test func smallBatchesUseANarrowerKernel() {
        let (sha, avx512) = (INGESTD_SHA256_SHA_NI, INGESTD_SHA256_AVX512)
        func lanes(_ features: UInt32) -> [Int] {
            [0, 1, 3, 8, 9, 40].map { ingestd_sha256_lanes_used(features, $0) }
        }
        #expect(lanes(sha | avx512) == [0, 1, 2, 2, 9, 16])
        #expect(lanes(avx512) == [0, 1, 1, 8, 9, 16])
        #expect(lanes(sha) == [0, 1, 2, 2, 2, 2])
        #expect(lanes(0) == [0, 1, 1, 1, 1, 1])
    }

    private func compare(_ lengths: [(Int, Int, Int)]) {
        input.withUnsafeBytes { bytes in
            var messages: [BatchSHA256.Parts] = []
            var expected: [[UInt8]] = []
            for (offset, length) in lengths.enumerated() {
                let parts = [length.0, length.1, length.2].map {
                    UnsafeRawBufferPointer(start: bytes.baseAddress! + offset, count: $0)
                }
                messages.append((parts[0], parts[1], parts[2]))
                var joined: [UInt8] = []
                for part in parts { joined.append(contentsOf: part) }
                var digest = [UInt8](repeating: 0, count: 32)
                SHA256(joined, joined.count, &digest)
                expected.append(digest)
            }
            #expect(BatchSHA256.digests(ofParts: messages) == expected)
            let available = ingestd_sha256_available_features()
            for features in 0...available where features & ~available == 0 {
                let digests = BatchSHA256.digests(ofParts: messages, features: features)
                #expect(digests == expected, "features \(features), lengths \(lengths)")
            }
        }
    }
}
