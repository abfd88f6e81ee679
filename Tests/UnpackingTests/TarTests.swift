import Foundation
import Importer
import SeededRandom
import Testing
import VectorInputs

@testable import Unpacking

struct TarTests {
    private func read(_ bytes: [UInt8], limit: ExpansionLimit = .init()) throws -> [Sample] {
        try [Sample](
            reading: TarSource(
                MemorySource(bytes: bytes), byteCount: UInt64(bytes.count), limit: limit))
    }

    /// - Parameter resumes: Continues each piece from a saved copy of the state.
    private func readInPieces(_ bytes: [UInt8], resumes: Bool, _ random: inout SeededGenerator)
        throws -> [Sample]
    {
        var (stream, found, rest) = (TarStream(limit: .init()), [Sample](), bytes[...])
        while !rest.isEmpty {
            if resumes {
                let saved = try JSONEncoder().encode(stream.reader)
                stream = TarStream(
                    resuming: try JSONDecoder().decode(TarReader.self, from: saved), limit: .init())
            }
            let piece = rest.prefix(1 << Int.random(in: 0...11, using: &random) + 1)
            rest = rest.dropFirst(piece.count)
            try piece.withUnsafeBytes {
                var input = $0
                repeat {
                    while let event = try stream.next(&input) { found.add(event) }
                } while stream.isPaused
            }
        }
        try stream.finish()
        return found
    }

    /// A member whose header has these fields overwritten.
    private func raw(_ content: [UInt8], _ fields: [Int: String]) throws -> [UInt8] {
        var bytes = Array(try [Sample("name", content: content)].tar.dropLast(1024))
        for (offset, text) in fields {
            bytes.replaceSubrange(offset..<offset + text.utf8.count, with: text.utf8)
        }
        let sum = TarHeader(bytes: Array(bytes[..<512])).sum
        bytes.replaceSubrange(148..<155, with: String(sum + 1 << 21, radix: 8).utf8.dropFirst())
        return bytes
    }

    private func pax(_ records: String...) throws -> [UInt8] {
        try raw(Array(records.map { "\($0.utf8.count + 4) \($0)\n" }.joined().utf8), [156: "x"])
    }

    @Test(arguments: UInt64(0)..<30)
    func anyPiecesAndCompressionGiveTheWrittenMembers(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let members = try Sample.random(using: &random)
        let tar = members.tar
        let cut = Int.random(in: 0...tar.count, using: &random)
        let halves = [Array(tar[..<cut]), Array(tar[cut...])]
        #expect(try readInPieces(tar, resumes: true, &random) == members)
        for bytes in [tar, halves.flatMap(gzip), try halves.flatMap(zstd)] {
            #expect(try read(bytes) == members)
            #expect(try readInPieces(bytes + [0, 0, 0], resumes: false, &random) == members)
        }
    }

    @Test(arguments: UInt64(0)..<10)
    func everyTruncationIsRefused(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let tar = try Sample.random(using: &random).tar
        for count in stride(from: 0, to: tar.count - 512, by: 256) {
            #expect(throws: UnpackError.self) { try read(Array(tar[..<count])) }
        }
        for bytes in [gzip(tar), try zstd(tar)] {
            for count in [1, 5, bytes.count / 2, bytes.count - 1] {
                #expect(throws: UnpackError.self) { try read(Array(bytes[..<count])) }
            }
        }
    }

    @Test func everySparseFormatFillsHolesWithZeros() throws {
        let stored = [UInt8](repeating: 7, count: 512) + [8]
        let zeros = { [UInt8](repeating: 0, count: $0) }
        let content = zeros(512) + stored.dropLast() + zeros(3072) + [8] + zeros(903)
        let lines = Array("2\n512\n512\n4096\n1\n".utf8)
        var gnu = try raw(stored, [156: "S", 386: "1000", 398: "1000", 482: "1", 483: "11610"])
        gnu.insert(contentsOf: "10000".utf8 + zeros(7) + "1".utf8 + zeros(499), at: 512)
        let archives = try [
            gnu,
            pax(
                "GNU.sparse.size=5000", "GNU.sparse.offset=512", "GNU.sparse.numbytes=512",
                "GNU.sparse.offset=4096", "GNU.sparse.numbytes=1") + raw(stored, [:]),
            pax("GNU.sparse.size=5000", "GNU.sparse.map=512,512,4096,1") + raw(stored, [:]),
            pax("GNU.sparse.major=1", "GNU.sparse.realsize=5000", "GNU.sparse.name=name")
                + raw(lines + zeros(512 - lines.count) + stored, [0: "GNUSparseFile.0/name"]),
        ]
        var random = SeededGenerator(seed: 1)
        let wanted = try [Sample("name", content: content), Sample("next", .directory)]
        for archive in archives {
            let tar = archive + [wanted[1]].tar
            #expect(try read(tar) == wanted)
            #expect(try readInPieces(tar, resumes: true, &random) == wanted)
        }
    }

    @Test(arguments: ["0,2", "5,1,4,0", "10,1", "0"])
    func aSparseMapMustFitItsFile(map: String) throws {
        let tar = try pax("GNU.sparse.size=10", "GNU.sparse.map=\(map)") + raw([1], [:])
        let error = #expect(throws: UnpackError.self) { try read(tar + TarWriter.end) }
        #expect(error?.description.contains("sparse map") == true)
    }

    @Test func longNamesAndLargeSizesAreRead() throws {
        let long = String(repeating: "n", count: 300)
        let tar = try raw(Array(long.utf8) + [0], [156: "L"]) + raw([], [:]) + raw([], [345: "top"])
        #expect(try read(tar + TarWriter.end).map(\.member.path) == [path(long), path("top/name")])
        let large = try Sample("large", .file(byteCount: 9 << 30)).member
        for head in [TarWriter.head(of: large), try pax("size=\(9 << 30)") + raw([], [0: "large"])]
        {
            var (reader, found) = (TarReader(), [Sample]())
            try head.withUnsafeBytes {
                var input = $0
                while let event = try reader.next(&input) { found.add(event) }
            }
            #expect(found.map(\.member) == [large])
        }
    }

    @Test func pathsStayBelowTheRoot() throws {
        #expect(
            try read(raw([], [0: "/./a//b"]) + TarWriter.end).map(\.member.path) == [path("a/b")])
        for fields in [[0: "../name"], [0: "a/../../b"], [156: "1", 157: "../name"]] {
            let error = #expect(throws: UnpackError.self) {
                try read(raw([], fields) + TarWriter.end)
            }
            #expect(error?.description.contains("leave the root") == true)
        }
    }

    @Test func damageIsNotMistakenForTheEnd() throws {
        let one = try raw([], [:])
        var flipped = one
        flipped[0] ^= 1
        #expect(throws: UnpackError.corrupt(offset: 512, reason: "the header's checksum is wrong"))
        {
            try read(one + flipped + TarWriter.end)
        }
        #expect(throws: UnpackError.dataAfterEnd(offset: 1536)) {
            try read(one + TarWriter.end + one + TarWriter.end)
        }
        var compressed = gzip(one + TarWriter.end)
        compressed[compressed.count - 5] ^= 1
        #expect(throws: UnpackError.self) { try read(compressed) }
    }

    /// The file `a` in two xz and in two bzip2 streams, each followed by eight zeros.
    @Test(arguments: [
        """
        /Td6WFoAAATm1rRGAgAhAQwAAACPmEGc4AJXADBdADCAM1AYaImC7aeAafrabklABt2UQ4j1k7bCS+KjexyR
        0HZ2AqahP0QBihB9jaQsAAAg6ZYbowy4ZwABTNgEAAAABb0ojbHEZ/sCAAAAAARZWv03elhaAAAE5ta0RgIA
        IQEMAAAAj5hBnOAlpwArXQAAb/3//6O3/0c+SBVyOWFRuJIo5qOGB/nu5B6C0y/FOjwBS7F+yRyEIQYAAABr
        vsGRKyBHRAABR6hLAAAAYuVK3bHEZ/sCAAAAAARZWgAAAAAAAAAA
        """,
        """
        QlpoMTFBWSZTWcklBJIAACDbgMmAQABtACAA+AAeAAgAIABUUGQaaNDaglBQ9RtGoMndQOBz5ME2iAUFlhGU
        QpkOnMYsz7hWst6QAv8XckU4UJDJJQSSQlpoMTFBWSZTWUEJ0BgAABLABMAAACAACCAAIKU0GY0jYUeLuSKc
        KEgghOgMAAAAAAAAAAAA
        """,
    ])
    func xzAndBzip2AreDecompressedAndChecked(base64: String) throws {
        var random = SeededGenerator(seed: 1)
        let bytes = decoded(base64)
        #expect(try read(bytes).map(\.content) == [Array("abc".utf8)])
        #expect(try readInPieces(bytes, resumes: false, &random) == read(bytes))
        var damaged = bytes
        damaged[50] ^= 1
        #expect(throws: UnpackError.self) { try read(damaged) }
        #expect(throws: UnpackError.self) { try read(bytes.dropLast(10)) }
    }

    @Test func aNameMayLookLikeBzip2() throws {
        let samples = [try Sample("BZh91", content: [1])]
        #expect(try read(samples.tar).map(\.content) == [[1]])
    }

    @Test func onlyTheLastRecordMayHaveLeftovers() throws {
        let tar = try raw([], [:]) + TarWriter.end
        func leftovers(_ count: Int) -> [UInt8] { Array(repeating: 7, count: count) }
        #expect(try read(tar + leftovers(10_240 - tar.count)).count == 1)
        #expect(throws: UnpackError.dataAfterEnd(offset: 10_240)) {
            try read(tar + leftovers(10_240))
        }
        #expect(throws: UnpackError.dataAfterEnd(offset: 1024)) {
            try read(tar[..<1024] + leftovers(512))
        }
    }

    @Test(arguments: [0, 8704])
    func theIndexOfPixzMayFollow(padding: Int) throws {
        var random = SeededGenerator(seed: 1)
        let index: [UInt8] =
            [0xA6, 0x4C, 0x32, 0x2E, 0xD6, 0x14, 0xAE, 0xDB] + Array(repeating: 7, count: 20_000)
        let bytes = try raw([], [:]) + TarWriter.end + Array(repeating: 0, count: padding) + index
        #expect(try read(bytes).count == 1)
        #expect(try readInPieces(bytes, resumes: true, &random) == read(bytes))
    }

    @Test func impliedDirectoriesAreLimitedWhateverTheRequestSays() throws {
        let chain = String(repeating: "/" + String(repeating: "d", count: 30), count: 1000)
        func tar(_ count: Int) throws -> [UInt8] {
            gzip(try (0..<count).map { try Sample("\($0)\(chain)", content: []) }.tar)
        }
        #expect(try read(tar(2)).count == 2)
        let error = #expect(throws: UnpackError.self) { try read(tar(3), limit: .init(ratio: 0)) }
        #expect(error?.description.contains("directories") == true)
    }

    @Test func longWorkWithoutEventsPauses() throws {
        let stream = TarStream(limit: .init())
        try gzip(TarWriter.end + Array(repeating: 0, count: 8 << 20)).withUnsafeBytes {
            var input = $0
            let hasEvent = try stream.next(&input) != nil
            #expect(!hasEvent && stream.isPaused && !input.isEmpty)
        }
    }

    @Test func compressionAndHolesCountAsExpansion() throws {
        let zeros = try [Sample("zeros", content: [UInt8](repeating: 0, count: 1 << 20))].tar
        let holes = try pax("GNU.sparse.size=\(1 << 20)") + raw([], [:]) + TarWriter.end
        for bytes in [gzip(zeros), try zstd(zeros), holes] {
            let limit = ExpansionLimit(ratio: 100, allowanceByteCount: 1000)
            #expect(throws: UnpackError.expansion(limit, archiveByteCount: UInt64(bytes.count))) {
                try read(bytes, limit: limit)
            }
            let all = try read(bytes, limit: ExpansionLimit(ratio: 0, allowanceByteCount: 0))
            #expect(all.map(\.content.count) == [1 << 20])
        }
    }
}
