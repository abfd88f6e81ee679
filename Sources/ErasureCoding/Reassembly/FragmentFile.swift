import PosixIO
import ShardPlanner

/// A fragment file, identified by its trailer alone. Its name, header and index may be damaged.
struct FragmentFile {
    let file: FileDescriptor
    let trailer: FragmentTrailer

    init(path: String) throws {
        // Opening a FIFO would block.
        if let status = try FileSystem.loadStatus(path), status.kind != .file {
            throw ReassemblyError.notAFragment
        }
        let file = try FileDescriptor(path, for: .read)
        trailer = try Self.findTrailer(in: file)
        self.file = file
    }

    func section(row: Int) throws(ErasureError) -> [UInt8] {
        let range = trailer.layout.sectionRange(row: row)
        do {
            return try file.readAll(count: range.count, at: range.lowerBound)
        } catch {
            throw .corruptFragment(number: trailer.number, reason: "\(error)")
        }
    }

    private static func findTrailer(in file: FileDescriptor) throws -> FragmentTrailer {
        let size = try file.loadByteCount()
        // List nodes and index follow the trailer, with less than 128 bytes for each cell.
        let start = max(0, size - 1024 - 128 * (size / FragmentLayout.cellByteCount))
        let tail = try file.readAll(count: size - start, at: start)
        let length = FragmentLayout.sectionByteCount(FragmentLayout.trailerByteCount)
        for end in stride(from: tail.count, through: length, by: -1)
        where tail[(end - FragmentLayout.trailerByteCount)...].starts(with: FragmentTrailer.magic) {
            let trailer = try FragmentTrailer(section: Array(tail[end - length..<end]))
            if trailer.layout.trailerSectionRange.upperBound == start + end { return trailer }
        }
        throw ReassemblyError.notAFragment
    }
}
