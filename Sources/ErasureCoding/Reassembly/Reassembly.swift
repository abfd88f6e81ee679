import Multiformats
import PosixIO
import ShardPlanner

/// Restores a shard file from fragment files, without the cluster state.
///
/// Sources are chosen for each row, so any damage is tolerated that leaves k intact cells in every row.
/// The files may have different formats.
package struct Reassembly {
    package let trailer: FragmentTrailer
    private let fragments: [FragmentFile]
    private let warn: (String) -> Void

    /// - Parameter warn: Receives a message for each file or cell that is skipped.
    package init(paths: [String], warn: @escaping (String) -> Void) throws(ReassemblyError) {
        var fragments: [FragmentFile] = []
        for path in paths {
            do {
                fragments.append(try FragmentFile(path: path))
            } catch {
                warn("skipping \(path): \(error)")
            }
        }
        guard let first = fragments.first else { throw .noFragments }
        for other in fragments
        where other.trailer.header != first.trailer.header
            || other.trailer.layout.converted(to: first.trailer.layout.format)
                != first.trailer.layout
        {
            throw .differentShards(Self.describe(first), Self.describe(other))
        }
        trailer = first.trailer
        self.fragments = fragments.sorted { $0.trailer.number < $1.trailer.number }
        self.warn = warn
    }

    /// Writes the shard file. It appears at `path` only after every block has matched its CID.
    package func save(to path: String) throws {
        guard try FileSystem.loadStatus(path, followingLinks: false) == nil else {
            throw ReassemblyError.outputExists(path: path)
        }
        let partial = "\(path).\(UInt32.random(in: 0...UInt32.max)).partial"
        let output = try FileDescriptor(partial, for: .create)
        do {
            try decode(into: output)
            try output.synchronize()
            try FileSystem.rename(partial, to: path)
        } catch {
            // The first error is the one to report.
            _ = try? FileSystem.removeFile(partial)
            throw error
        }
        try FileSystem.synchronizeDirectory(FileSystem.directory(of: path))
    }

    private func decode(into output: FileDescriptor) throws {
        var reader = CARReader(blockLimit: CARReader.maximumSectionByteCount)
        var last: CID?
        for row in 0..<trailer.layout.rowCount {
            let bytes = try decode(row: row)
            let events = try bytes.withUnsafeBytes { try reader.feed($0) }
            var batch = BlockBatch<CARReader.Section>()
            for case .section(let section) in events { batch.append(section) }
            if let corrupt = try batch.firstMismatch() {
                throw ReassemblyError.wrongContent(
                    reason: "block \(corrupt.cid) does not match its CID")
            }
            last = batch.blocks.last?.cid ?? last
            try output.writeAll(bytes, at: trailer.layout.shardRange(row: row).lowerBound)
        }
        try reader.finish()
        guard last == trailer.shard else {
            throw ReassemblyError.wrongContent(reason: "its root is not \(trailer.shard)")
        }
    }

    private func decode(row: Int) throws -> [UInt8] {
        var candidates = fragments
        while true {
            let sources = try chooseSources(from: candidates)
            do {
                let decoder = try FragmentDecoder(
                    trailer.layout, sources: sources.map(\.trailer.number),
                    formats: sources.map(\.trailer.layout.format))
                return try decoder.shardBytes(
                    row: row, sections: sources.map { try $0.section(row: row) },
                    header: trailer.header)
            } catch let error as ErasureError {
                guard case .corruptFragment(let number, _) = error,
                    let index = candidates.firstIndex(where: { $0.trailer.number == number })
                else { throw error }
                warn("\(candidates.remove(at: index).file.path): \(error)")
            }
        }
    }

    private func chooseSources(from candidates: [FragmentFile]) throws -> [FragmentFile] {
        var numbers: Set<Int> = []
        let distinct = candidates.filter { numbers.insert($0.trailer.number).inserted }
        let required = trailer.layout.dataCount
        guard distinct.count >= required else {
            throw ReassemblyError.tooFewFragments(found: numbers.sorted(), required: required)
        }
        return Array(distinct.prefix(required))
    }

    private static func describe(_ fragment: FragmentFile) -> String {
        let layout = fragment.trailer.layout
        return "\(fragment.file.path) (shard \(fragment.trailer.shard), "
            + "\(layout.dataCount)+\(layout.parityCount))"
    }
}
