import ErasureCoding
import Foundation
import ShardPlanner
import Testing

final class ReassemblyTests {
    private let directory = FileManager.default.temporaryDirectory
        .appendingPathComponent(UUID().uuidString)
    private let coded: CodedShard
    private var warnings: [String] = []

    init() throws {
        coded = try CodedShard(2, 1, blockByteCount: 600_000)
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
    }

    deinit { try? FileManager.default.removeItem(at: directory) }

    @Test func damageInDifferentRowsIsTolerated() throws {
        var files = coded.fragments
        files[0][coded.layout.cellRange(row: 0).lowerBound] ^= 1
        files[1][coded.layout.cellRange(row: 1).lowerBound] ^= 1
        files[2][0] ^= 1
        let restored = try reassemble(files + [[], coded.shard])
        #expect(restored == Data(coded.shard))
        #expect(warnings.count == 4)
    }

    @Test func fragmentsOfBothFormatsRestoreAShardTogether() throws {
        let earlier = try CodedShard(2, 1, blockByteCount: 600_000, format: .sha256Cells)
        #expect(try reassemble([earlier.fragments[0], coded.fragments[2]]) == Data(coded.shard))
    }

    @Test func tooFewFragmentsLeaveNoOutput() throws {
        let files = [
            coded.fragments[2], coded.fragments[2], Array(coded.fragments[0].prefix(9000)),
        ]
        #expect(throws: ReassemblyError.tooFewFragments(found: [2], required: 2)) {
            try self.reassemble(files)
        }
        let names = try FileManager.default.contentsOfDirectory(atPath: directory.path)
        #expect(names.sorted() == ["0", "1", "2"])
    }

    @Test func fragmentsAndCellsOfAnotherShardAreRejected() throws {
        let other = try CodedShard(2, 1, blockByteCount: 599_000)
        let range = coded.layout.sectionRange(row: 0)
        var spliced = coded.fragments[2]
        spliced[range] = other.fragments[2][range]
        for file in [other.fragments[2], spliced] {
            #expect(throws: ReassemblyError.self) {
                try self.reassemble([self.coded.fragments[0], file])
            }
        }
    }

    @Test func anExistingFileIsNotOverwritten() {
        #expect(throws: ReassemblyError.outputExists(path: directory.path + "/0")) {
            try self.reassemble(self.coded.fragments, as: "0")
        }
    }

    private func reassemble(_ files: [[UInt8]], as name: String = "shard.car") throws -> Data {
        let urls = files.indices.map { directory.appendingPathComponent("\($0)") }
        for (url, file) in zip(urls, files) { try Data(file).write(to: url) }
        let output = directory.appendingPathComponent(name)
        try Reassembly(paths: urls.map(\.path)) { self.warnings.append($0) }.save(to: output.path)
        return try Data(contentsOf: output)
    }
}
