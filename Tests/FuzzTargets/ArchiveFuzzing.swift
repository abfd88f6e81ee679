import Foundation
import Spill
import Unpacking
import VectorInputs

/// The readers of tar and zip archives.
enum ArchiveFuzzing {
    private struct Member: Equatable {
        let member: ArchiveMember
        var content = Data()
    }

    private struct Bytes: PositionedReader {
        let bytes: [UInt8]

        func read(at offset: UInt64, into buffer: UnsafeMutableRawBufferPointer) {
            buffer.copyBytes(from: bytes[Int(offset)..<Int(offset) + buffer.count])
        }
    }

    /// Independent of the input's size, so that pieces do not change the verdict.
    private static let limit = ExpansionLimit(ratio: 1, allowanceByteCount: 1 << 20)

    /// Pieces and skipping change nothing, and what the client sends on has the same members.
    static func tar(_ input: [UInt8], cut: ([UInt8]) -> [ArraySlice<UInt8>]) {
        for bytes in Set([input, withChecksums(input)]) {
            let whole = members { tarSource(bytes) }
            let inPieces = members {
                var pieces = cut(bytes)[...]
                return TarSource(limit: limit) { buffer in
                    let piece = pieces.popFirst() ?? []
                    buffer.copyBytes(from: piece)
                    return piece.count
                }
            }
            // A stream's size is unknown, so it may reach the limit sooner.
            let isSmall = whole?.reduce(0) { $0 + $1.content.count } ?? 0 < 1 << 19
            precondition(
                inPieces == whole
                    || inPieces == nil && (!isSmall || ForeignFormat(start: bytes) != nil),
                "pieces change the archive")
            check(whole) { tarSource(bytes) }
        }
    }

    static func zip(_ bytes: [UInt8]) {
        let open = {
            try ZipReader(
                Bytes(bytes: bytes), byteCount: UInt64(bytes.count), limit: limit,
                names: ZipNames(encoding: bytes.count.isMultiple(of: 4) ? "cp932" : nil))
        }
        check(members(open), open)
    }

    private static func tarSource(_ bytes: [UInt8]) -> TarSource {
        TarSource(Bytes(bytes: bytes), byteCount: UInt64(bytes.count), limit: limit)
    }

    private static func check(_ found: [Member]?, _ open: () throws -> any ArchiveReader) {
        let listed = members(skips: true, open)
        guard let found else { return }
        precondition(listed?.map(\.member) == found.map(\.member), "skipping changes the members")
        var sent: [UInt8] = []
        for one in found {
            sent += TarWriter.head(of: one.member) + one.content
            sent += TarWriter.padding(after: UInt64(one.content.count))
        }
        precondition(
            members { tarSource(sent + TarWriter.end) } == found, "members change in a tar")
    }

    /// - Returns: `nil` if the archive is refused.
    private static func members(skips: Bool = false, _ open: () throws -> any ArchiveReader)
        -> [Member]?
    {
        var found: [Member] = []
        do {
            let reader = try open()
            while let event = try reader.next() {
                switch event {
                case .member(let member):
                    found.append(Member(member: member))
                    if skips, case .file = member.kind { try reader.skipFile() }
                case .data(let bytes):
                    precondition((1...ArchiveEvent.maximumDataByteCount).contains(bytes.count))
                    found[found.count - 1].content += Data(bytes)
                case .endFile:
                    let last = found[found.count - 1]
                    precondition(last.member.kind == .file(byteCount: UInt64(last.content.count)))
                }
            }
            return found
        } catch {
            precondition(error is UnpackError, "\(error) does not describe the archive")
            return nil
        }
    }

    /// Repairs the checksums of headers, which chance does not find.
    private static func withChecksums(_ input: [UInt8]) -> [UInt8] {
        var bytes = input
        for start in stride(from: 0, through: bytes.count - 512, by: 512)
        where bytes[(start + 257)...].starts(with: "ustar".utf8) {
            let field = start + 148..<start + 156
            bytes.replaceSubrange(field, with: repeatElement(0x20, count: 8))
            let sum = bytes[start..<start + 512].reduce(0) { $0 + Int($1) }
            bytes.replaceSubrange(
                field.dropLast(2), with: String(sum + 1 << 18, radix: 8).utf8.dropFirst())
        }
        return bytes
    }
}
