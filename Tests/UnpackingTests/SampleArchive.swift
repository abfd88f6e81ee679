import CZlib
import Foundation
import Importer
import SeededRandom
import Spill
import Unpacking
import VectorInputs
import Zstandard

struct Sample: Equatable {
    var member: ArchiveMember
    var content: [UInt8] = []

    init(_ member: ArchiveMember) { self.member = member }

    init(_ name: String, _ kind: ArchiveMember.Kind, _ metadata: EntryMetadata = .none) throws {
        member = ArchiveMember(path: try path(name), kind: kind, metadata: metadata)
    }

    init(_ name: String, content: [UInt8], _ metadata: EntryMetadata = .none) throws {
        try self.init(name, .file(byteCount: UInt64(content.count)), metadata)
        self.content = content
    }

    /// Members with names, targets and times on both sides of the limits of a header.
    static func random(using random: inout SeededGenerator) throws -> [Sample] {
        func name() -> String {
            (0..<Int.random(in: 1...3, using: &random)).map { _ in
                String(repeating: "é", count: [1, 49, 50, 51, 497].randomElement(using: &random)!)
            }.joined(separator: "/")
        }
        return try (0..<Int.random(in: 1...12, using: &random)).map { _ in
            let metadata = EntryMetadata(
                mode: .random(in: 0...0o7777, using: &random),
                mtime: UnixFSTime(
                    seconds: [0, -1, 1 << 33, -1 << 40].randomElement(using: &random)!,
                    nanoseconds: [0, 1, 999_999_999].randomElement(using: &random)!))
            switch Int.random(in: 0..<8, using: &random) {
            case 0: return try Sample(name(), .directory, metadata)
            case 1: return try Sample(name(), .symlink(target: Array(name().utf8)), metadata)
            case 2: return try Sample(name(), .hardLink(to: path(name())), metadata)
            case 3: return try Sample(name(), .special, metadata)
            default:
                let count = [0, 1, 511, 512, 513, 3000].randomElement(using: &random)!
                let content = (0..<count).map { _ in UInt8.random(in: 0...3, using: &random) }
                return try Sample(name(), content: content, metadata)
            }
        }
    }
}

func path(_ name: String) throws -> ImportPath { try ImportPath.cleaning(Array(name.utf8)) }

extension [Sample] {
    var tar: [UInt8] {
        flatMap {
            TarWriter.head(of: $0.member) + $0.content
                + TarWriter.padding(after: UInt64($0.content.count))
        } + TarWriter.end
    }

    mutating func add(_ event: ArchiveEvent) {
        switch event {
        case .member(let member): append(Sample(member))
        case .data(let bytes): self[count - 1].content += bytes
        case .endFile: break
        }
    }

    init(reading reader: any ArchiveReader) throws {
        self = []
        while let event = try reader.next() { add(event) }
    }
}

struct MemorySource: PositionedReader {
    let bytes: [UInt8]

    func read(at offset: UInt64, into buffer: UnsafeMutableRawBufferPointer) {
        buffer.copyBytes(from: bytes[Int(offset)..<Int(offset) + buffer.count])
    }
}

func deflated(_ bytes: [UInt8], windowBits: Int32) -> [UInt8] {
    var (stream, input) = (z_stream(), bytes)
    var output = [UInt8](repeating: 0, count: bytes.count + 1000)
    let count = withUnsafeMutablePointer(to: &stream) { stream in
        deflateInit2_(
            stream, 6, Z_DEFLATED, windowBits, 8, 0, ZLIB_VERSION,
            Int32(MemoryLayout<z_stream>.size))
        defer { deflateEnd(stream) }
        input.withUnsafeMutableBufferPointer { input in
            output.withUnsafeMutableBufferPointer { output in
                (stream.pointee.next_in, stream.pointee.avail_in) = (
                    input.baseAddress, UInt32(input.count)
                )
                (stream.pointee.next_out, stream.pointee.avail_out) = (
                    output.baseAddress, UInt32(output.count)
                )
                precondition(deflate(stream, Z_FINISH) == Z_STREAM_END)
            }
        }
        return Int(stream.pointee.total_out)
    }
    return Array(output[..<count])
}

func decoded(_ base64: String) -> [UInt8] {
    Array(Data(base64Encoded: base64, options: .ignoreUnknownCharacters)!)
}

func gzip(_ bytes: [UInt8]) -> [UInt8] { deflated(bytes, windowBits: 31) }

func zstd(_ bytes: [UInt8]) throws -> [UInt8] {
    var output = [UInt8](repeating: 0, count: bytes.count + 1000)
    let count = try bytes.withUnsafeBytes { input in
        try output.withUnsafeMutableBytes { try ZstdCompressor().compress(input, into: $0) }
    }
    return Array(output[..<count!])
}
