import FileImport
import ImportPipeline
import Multiformats
import PosixIO

/// Reads and verifies the CAR files of an input, or the CAR in its stream.
final class CARInput {
    /// Takes a block, which is valid until the call returns.
    typealias Visitor = (CID, BlockBytes) async throws -> Void

    private let input: AddInput
    private let verifier: SectionVerifier
    private var roots: [CID] = []

    init(_ input: AddInput, workshop: ImportWorkshop) {
        self.input = input
        verifier = workshop.makeVerifier()
    }

    /// Visits all blocks in their order. Call it once.
    ///
    /// - Returns: The roots in all headers.
    func read(_ visit: Visitor) async throws -> [CID] {
        if let stream = input.stream {
            let file = try stream.openFile()
            try await read(stream.name, visit) { room, _ in try stream.fill(room, from: file) }
        }
        for walk in input.walks() {
            guard let entry = try walk.next(), case .file(let file) = entry.content else {
                throw SourceError("--format car requires a CAR file, or - for standard input")
            }
            try await read(file.path, visit) { [status = entry.status] room, offset in
                let count = try file.unlessGone { try file.fill(room, at: offset) }
                try status.checkUnchanged(file)
                return count
            }
        }
        return roots
    }

    private func read(_ name: String, _ visit: Visitor, from fill: @escaping InputThread.Fill)
        async throws
    {
        var reader = SectionReader()
        do {
            try await InputThread(input.stream).forEachRun(fill) { run in
                for event in try reader.feed(run) { try await take(event, visit) }
            }
            verifier.submit()
            while verifier.pendingBatchCount > 0 { try await visitOldestBatch(visit) }
            try reader.finish()
        } catch let mismatch as SectionVerifier.Mismatch {
            throw SourceError(
                "the block at byte \(mismatch.offset) of \(name) does not match its CID "
                    + "\(mismatch.cid); recreate the CAR")
        } catch let error as CARError {
            throw SourceError("\(name): \(error)")
        }
    }

    private func take(_ event: SectionReader.Event, _ visit: Visitor) async throws {
        switch event {
        case .header(let header): roots += header.roots
        case .section(let section):
            while !verifier.prepare(for: section) { try await visitOldestBatch(visit) }
            verifier.append(section)
        }
    }

    private func visitOldestBatch(_ visit: Visitor) async throws {
        for section in try await verifier.takeOldest() {
            try await visit(section.cid, section.bytes)
        }
    }
}
