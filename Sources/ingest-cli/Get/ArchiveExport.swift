import FileImport
import Importer
import IngestAPI
import IngestClient
import Multiformats
import PosixIO

/// Downloads a DAG or a shard as a CARv1, verifying each block and that none is missing.
struct ArchiveExport {
    let root: CID
    let client: ServiceClient
    let meter: ProgressMeter

    /// The file gets its name only when it is complete.
    ///
    /// - Returns: The file's length in bytes.
    func save(to destination: Destination) async throws -> Int {
        let (parent, temporary) = (destination.parent, Destination.temporaryName())
        try parent.checkIsFree(destination.name)
        let file = try parent.createFile(temporary)
        var offset = 0
        do {
            try await stream { bytes in
                try file.writeAll(bytes, at: offset)
                offset += bytes.count
            }
            try parent.rename(temporary, to: destination.name)
        } catch {
            try parent.removeTree(temporary)
            throw error
        }
        return offset
    }

    func stream(_ emit: ([UInt8]) throws -> Void) async throws {
        let workers = try WorkerPool(name: "verify", threadCount: ProcessorCount.available)
        let content = try await client.openArchive(root, path: [], listsDuplicates: false)
        var archive = VerifiedArchive(content, workers: workers, meter: meter)
        var completeness = try CARImport(
            roots: [root], scratch: ImportWorkshop.makeScratch(),
            seed: UInt64.random(in: 0...UInt64.max))
        try emit(CARHeader(roots: [root]).encoded)
        while let section = try await nextSection(of: &archive) {
            _ = try section.block.withUnsafeBytes { try completeness.add(section.cid, $0) }
            var head: [UInt8] = []
            CARWriter.appendSectionHead(section.cid, blockByteCount: section.block.count, to: &head)
            try emit(head)
            try emit(section.block)
        }
        do {
            _ = try completeness.finish()
        } catch {
            if case CARImportError.scratch = error { throw error }
            throw VerificationError.incomplete(root: root, reason: "\(error)")
        }
    }

    private func nextSection(of archive: inout VerifiedArchive) async throws -> CARReader.Section? {
        do {
            return try await archive.next()
        } catch ClientError.connectionLost(_, let reason) {
            // The service also closes the connection when it reaches a block that it cannot read.
            throw CommandOutcome(
                .local,
                "the CAR download stopped early: \(reason); retry, or check the dataset with "
                    + "ingest-cli verify")
        }
    }
}
