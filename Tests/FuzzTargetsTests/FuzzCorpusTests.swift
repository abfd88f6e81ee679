import Foundation
import FuzzTargets
import SeededRandom
import Testing
import VectorInputs

/// Inputs that fuzzing has found worth keeping, and some that are near them, once more.
struct FuzzCorpusTests {
    private static let corpus = URL(fileURLWithPath: #filePath)
        .deletingLastPathComponent().deletingLastPathComponent().appendingPathComponent(
            "Fuzzing/Corpus")

    @Test(arguments: FuzzTarget.allCases)
    func everyKeptInputIsReadAsBefore(target: FuzzTarget) throws {
        let file = Self.corpus.appendingPathComponent("\(target.rawValue).txt")
        let inputs = try Data(contentsOf: file).split(separator: UInt8(ascii: "\n")).map {
            Array(try #require(Data(base64Encoded: Data($0))))
        }
        #expect(inputs.count >= 3, "there is next to nothing in \(file.path)")
        runWithMutations(target, inputs)
    }

    @Test(
        .enabled(if: ExternalFixtures.areAvailable),
        arguments: [("car", ".car"), ("dag-pb", ".dag-pb"), ("unixfs", ".dag-pb")])
    func externalFixturesAndTheirMutationsAreRead(name: String, suffix: String) throws {
        let paths = ExternalFixtures.manifest.map { $0.member("file").text }.filter {
            $0.hasSuffix(suffix)
        }
        let inputs = paths.map(ExternalFixtures.bytes).filter { $0.count <= 8192 }
        #expect(inputs.count >= 10)
        runWithMutations(try #require(FuzzTarget(rawValue: name)), inputs)
    }

    /// A target traps when one of its invariants is violated.
    private func runWithMutations(_ target: FuzzTarget, _ inputs: [[UInt8]]) {
        var random = SeededGenerator(seed: 7)
        for bytes in inputs {
            target.run(bytes)
            for _ in 0..<20 where !bytes.isEmpty {
                var other = bytes
                other[Int.random(in: other.indices, using: &random)] = UInt8.random(
                    in: 0...255, using: &random)
                if Bool.random(using: &random) {
                    other.removeLast(Int.random(in: 0..<other.count, using: &random))
                }
                target.run(other)
            }
        }
    }
}
