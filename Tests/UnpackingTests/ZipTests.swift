import CZlib
import Importer
import SeededRandom
import Spill
import Testing

@testable import Unpacking

struct ZipTests {
    private struct Entry {
        var name: [UInt8]
        var content: [UInt8] = []
        var flags = 0
        var method = 0
        var host = 3
        var attributes = 0o100644 << 16
        var extra: [UInt8] = []
        var isZip64 = false
    }

    private func bytes(_ fields: (value: Int, count: Int)...) -> [UInt8] {
        fields.flatMap { value, count in
            (0..<count).map { UInt8(truncatingIfNeeded: value >> (8 * $0)) }
        }
    }

    /// Sizes and checksums follow the content, in data descriptors. The time is 2024-02-29 12:30:10.
    private func zip(_ entries: [Entry]) -> [UInt8] {
        var (body, directory) = ([UInt8](), [UInt8]())
        for entry in entries {
            let stored =
                entry.method == 8 ? deflated(entry.content, windowBits: -15) : entry.content
            let checksum = Int(crc32(0, entry.content, UInt32(entry.content.count)))
            var (sizes, extra) = ([entry.content.count, stored.count, body.count], entry.extra)
            let common = bytes(
                (20, 2), (entry.flags | 8, 2), (entry.method, 2), (0x63C5, 2), (0x585D, 2))
            body += bytes((0x0403_4B50, 4)) + common + bytes((0, 12), (entry.name.count, 2), (0, 2))
            body += entry.name + stored + bytes((checksum, 4), (sizes[1], 4), (sizes[0], 4))
            if entry.isZip64 {
                extra += bytes((1, 2), (24, 2), (sizes[0], 8), (sizes[1], 8), (sizes[2], 8))
                sizes = [-1, -1, -1]
            }
            directory += bytes((0x0201_4B50, 4), (20, 1), (entry.host, 1)) + common
            directory += bytes(
                (checksum, 4), (sizes[1], 4), (sizes[0], 4), (entry.name.count, 2),
                (extra.count, 2),
                (0, 6), (entry.attributes, 4), (sizes[2], 4))
            directory += entry.name + extra
        }
        let (count, size, start) = (entries.count, directory.count, body.count)
        body += directory
        guard entries.contains(where: \.isZip64) else {
            return body
                + bytes((0x0605_4B50, 8), (count, 2), (count, 2), (size, 4), (start, 4), (0, 2))
        }
        body += bytes(
            (0x0606_4B50, 4), (44, 8), (0, 12), (count, 8), (count, 8), (size, 8), (start, 8))
        return body
            + bytes((0x0706_4B50, 8), (start + size, 8), (1, 4), (0x0605_4B50, 8), (-1, 12), (0, 2))
    }

    private func read(_ bytes: [UInt8], limit: ExpansionLimit = .init(), names: ZipNames = .init())
        throws -> [Sample]
    {
        try [Sample](
            reading: ZipReader(
                MemorySource(bytes: bytes), byteCount: UInt64(bytes.count), limit: limit,
                names: names))
    }

    private let metadata = EntryMetadata(mode: 0o644, mtime: UnixFSTime(seconds: 1_709_209_810))

    private func entries(_ random: inout SeededGenerator, sizes: [Int]) -> [Entry] {
        (0..<4).map { number in
            var entry = Entry(name: Array("d/\(number)".utf8))
            let unit = (0..<7).map { _ in UInt8.random(in: 0...255, using: &random) }
            entry.content = Array(
                repeatElement(unit, count: sizes.randomElement(using: &random)!).joined())
            entry.method = Bool.random(using: &random) ? 8 : 0
            entry.isZip64 = Int.random(in: 0..<4, using: &random) == 0
            return entry
        }
    }

    @Test(arguments: UInt64(0)..<12)
    func storedAndDeflatedEntriesAreRead(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let entries = entries(&random, sizes: [0, 1, 100, 40_000])
        let wanted = try entries.map {
            try Sample(String(decoding: $0.name, as: UTF8.self), content: $0.content, metadata)
        }
        #expect(try read(zip(entries)) == wanted)
    }

    @Test(arguments: UInt64(0)..<4)
    func damageNeverChangesNamesOrContentUnnoticed(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let archive = zip(entries(&random, sizes: [1, 3]))
        let intact = try read(archive)
        for index in archive.indices {
            #expect(throws: UnpackError.self) { try read(Array(archive[..<index])) }
            var damaged = archive
            damaged[index] ^= 1 << UInt8.random(in: 0...7, using: &random)
            // Refusal is the usual result. Modes, times and data descriptors have no checksum.
            guard let found = try? read(damaged) else { continue }
            #expect(found.map(\.member.path) == intact.map(\.member.path))
            for (one, other) in Swift.zip(found, intact) {
                #expect(
                    one.content == other.content
                        || one.member.kind == .symlink(target: other.content))
            }
        }
    }

    @Test func aStepIsRepeatedAfterAnErrorOfTheSource() throws {
        final class FlakySource: PositionedReader {
            struct Outage: Error {}
            var bytes: [UInt8] = []
            var fails = false

            func read(at offset: UInt64, into buffer: UnsafeMutableRawBufferPointer) throws {
                defer { fails.toggle() }
                guard !fails else {
                    buffer.initializeMemory(as: UInt8.self, repeating: 0xEE)
                    throw Outage()
                }
                MemorySource(bytes: bytes).read(at: offset, into: buffer)
            }
        }
        var (random, found, outageCount) = (SeededGenerator(seed: 1), [Sample](), 0)
        let source = FlakySource()
        source.bytes = zip(entries(&random, sizes: [40_000]) + entries(&random, sizes: [40_000]))
        let reader = try ZipReader(source, byteCount: UInt64(source.bytes.count), limit: .init())
        while true {
            do {
                guard let event = try reader.next() else { break }
                found.add(event)
            } catch is FlakySource.Outage {
                outageCount += 1
            }
        }
        #expect(try found == read(source.bytes))
        #expect(outageCount > 2)
    }

    @Test func namesFromWindowsAreConverted() throws {
        let legacy: [UInt8] = [0x64, 0x5C, 0x82, 0xE1, 0xFF]
        var entries = [legacy, Array("d\\é".utf8), Array("e\\".utf8), legacy].map {
            Entry(name: $0)
        }
        let checksum = Int(crc32(0, legacy, 5))
        entries[3].extra = bytes((0x7075, 2), (7, 2), (1, 1), (checksum, 4)) + "ж".utf8
        for index in entries.indices {
            (entries[index].host, entries[index].attributes) = (0, 0x20)
        }
        let found = try read(zip(entries + [Entry(name: Array("a\\b".utf8))])).map(\.member)
        #expect(try found.map(\.path) == ["d/éß\u{A0}", "d/é", "e", "ж", "a\\b"].map(path))
        #expect(found[2].kind == .directory && found[0].metadata == metadata)
    }

    @Test func unsafeAndUnsupportedEntriesAreNamed() throws {
        let name = Array("..\\secret".utf8)
        var entry = Entry(name: name)
        entry.host = 0
        #expect(throws: UnpackError.leavesRoot(name: Array("../secret".utf8))) {
            try read(zip([entry]))
        }
        (entry.host, entry.flags) = (3, 1)
        #expect(throws: UnpackError.encrypted(name: name)) { try read(zip([entry])) }
        (entry.flags, entry.method) = (0, 14)
        let error = #expect(throws: UnpackError.self) { try read(zip([entry])) }
        #expect(error?.description.contains("LZMA") == true)
    }

    @Test func aDoubleByteNameIsNotCut() throws {
        var entry = Entry(name: [0x95, 0x5C, 0x2E, 0x63])
        (entry.host, entry.attributes) = (0, 0x20)
        var guessCount = 0
        func name(_ encoding: String?) throws -> ImportPath {
            try read(zip([entry]), names: ZipNames(encoding: encoding) { guessCount += 1 })[0]
                .member.path
        }
        #expect(try name("cp932") == path("表.c") && guessCount == 0)
        #expect(try name(nil).components.count == 1 && guessCount == 1)
        #expect(throws: UnpackError.self) { try name("utf-8") }
        #expect(throws: (any Error).self) { try name("unknown") }
    }

    @Test func bytesMayFollowTheEndUnlessTheyAreMembers() throws {
        let archive = zip([Entry(name: [0x61], content: [1])])
        #expect(try read(archive + "\r\n<html>".utf8) == read(archive))
        #expect(throws: UnpackError.notZip) { try read(archive + archive.prefix(35)) }
    }

    /// 7-Zip wrote it. The second unit is a match at a distance beyond 32 KiB.
    @Test func deflate64IsRead() throws {
        let archive = decoded(
            """
            UEsDBBUDAAAJAOdknl2VehayeAEAACjrAAABAAAAYeXfTSsDAAAAUEJShOIgyoHIQZGbHCQXLjgQkRMpSSLl
            8+QqKSnF0cWFA44cZKvV1rbLaqut1k47rLZ22m3/Yju8909eQ2NzW1ff8OTsys75/dt/tmVk4fDxN9+/ePme
            G1x/iPWsPqXHjn86tz9atz67D0Ljd6XNv4nnjqvCbmotuhRejm9k9ss3va/Tkb2ml5nk9VDwaCBwOpq4na98
            n0wVvy7m2s94PB6Px+PxeDwej8fj8Xg8Ho/H4/F4PB6Px+PxeDwej8fj8Xg8Ho/H4/F4PB6Px+PxeDwej8fj
            8Xg8Ho/H4/F4PB6Px+PxeDwej8fj8Xg8Ho/H4/F4PB6Px+PxeDwej8fj8Xg8Ho/H4/F4PB6Px+PxeDwej8fj
            8Xg8Ho/H4/F4PB6Px+PxeDwej8fj8Xg8Ho/H4/F4PB6Px+PxeDwej8fj8Xg8Ho/H4/F4PB6Px+PxeDwej8fj
            8Xg8Ho/H4/F4PB6Px+PxeDwej8fj8Xj1UYvDahVQSwECPwMVAwAACQDnZJ5dlXoWsngBAAAo6wAAAQAkAAAA
            AAAAACCApIEAAAAAYQoAIAAAAAAAAQAYAAAFwcZamN0BAAXBxlqY3QEABcHGWpjdAVBLBQYAAAAAAQABAFMA
            AACXAQAAAAA=
            """)
        let unit = (0..<100).map { UInt8($0 * $0 % 251) }
        #expect(
            try read(archive).map(\.content) == [unit + repeatElement(0x78, count: 60_000) + unit])
    }

    /// Without matches of 258 bytes, Deflate data is also Deflate64 data.
    @Test(arguments: 1...20 as ClosedRange<UInt64>)
    func deflate64AgreesWithZlibInAnyPieces(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let (count, highest) = ([0, 10, 5000, 70_000][Int(seed % 4)], [3, 40, 255][Int(seed % 3)])
        let content = (0..<count).map { _ in UInt8.random(in: 0...UInt8(highest), using: &random) }
        var (inflater, rest, found) = (
            Deflate64Inflater(), deflated(content, windowBits: -15)[...], [UInt8]()
        )
        var output = [UInt8](repeating: 0, count: 100)
        while true {
            let (consumed, written) = try rest.prefix(.random(in: 1...50, using: &random))
                .withUnsafeBytes { piece in
                    var input = piece
                    let written = try output.withUnsafeMutableBytes {
                        try inflater.inflate(&input, into: $0)
                    }
                    return (piece.count - input.count, written)
                }
            guard consumed + written > 0 else { break }
            rest = rest.dropFirst(consumed)
            found += output[..<written]
        }
        #expect(found == content)
    }

    @Test func aZipInsideATruncatedOneIsNotTheArchive() throws {
        let inner = zip([Entry(name: [0x61], content: [1])])
        let outer = zip([Entry(name: [0x62], content: inner)])
        #expect(throws: UnpackError.self) { try read(Array(outer[..<(31 + inner.count)])) }
    }

    @Test(arguments: [false, true]) func aSelfExtractingZipIsNotCalledCorrupt(isZip64: Bool) {
        var entry = Entry(name: [0x61], content: [1])
        entry.isZip64 = isZip64
        #expect(throws: UnpackError.dataBeforeZip(byteCount: 10)) {
            try read(Array("#!/bin/sh\n".utf8) + zip([entry]))
        }
    }

    @Test func theSumOfAllEntriesCountsAsExpansion() throws {
        var entry = Entry(name: [0x61], content: [UInt8](repeating: 0, count: 100_000))
        entry.method = 8
        let limit = ExpansionLimit(ratio: 10, allowanceByteCount: 150_000)
        #expect(try read(zip([entry]), limit: limit).count == 1)
        let two = zip([entry, entry])
        #expect(throws: UnpackError.expansion(limit, archiveByteCount: UInt64(two.count))) {
            try read(two, limit: limit)
        }
    }
}
