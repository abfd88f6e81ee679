import FileImport
import Importer
import IngestAPI
import Multiformats
import PosixIO

/// Downloads a DAG or a shard as a CARv1, verifying each block and that none is missing.
package struct ArchiveExport {
    let root: CID
    /// The root that `root` was resolved from.
    let dataset: CID
    let client: ServiceClient
    let meter: ProgressMeter
    let notify: NoticeHandler

    package init(
        root: CID, dataset: CID, client: ServiceClient, meter: ProgressMeter,
        notify: @escaping NoticeHandler
    ) {
        self.root = root
        self.dataset = dataset
        self.client = client
        self.meter = meter
        self.notify = notify
    }

    /// The file gets its name only when it is complete.
    ///
    /// - Returns: The file's length in bytes.
    package func save(to destination: Destination, resumes: Bool) async throws -> Int {
        try destination.parent.checkIsFree(destination.name)
        let output = try await PartialOutput.open(
            of: "\(root).car", as: destination.name, in: destination.parent, isDirectory: false,
            resumes: resumes, notify: notify)
        PartialName.removeAbandoned(in: destination.parent, sparing: output.name, notify: notify)
        var offset = 0
        do {
            if output.isContinued {
                offset = try await complete(output.file)
            } else {
                try await stream { bytes in
                    try output.file.writeAll(bytes, at: offset)
                    offset += bytes.count
                }
            }
            try output.sync.complete(output.file)
            try output.publish()
        } catch {
            output.abandon()
            throw error
        }
        return offset
    }

    /// Walks the DAG in the service's order, and downloads the sections that the file lacks.
    ///
    /// - Returns: The file's length in bytes.
    private func complete(_ file: FileDescriptor) async throws -> Int {
        let (source, verifier) = (
            try BlockSource(client, in: dataset, meter, notify: notify), BlockVerifier()
        )
        let output: CARWriter.Output = { try file.writeAll($0, at: $1) }
        var writer = CARWriter()
        try writer.writeHeader(roots: [root], to: output)
        var walk = DAGWalk(
            terminal: root, scope: .all, listsDuplicates: false,
            scratch: ImportWorkshop.makeScratch(), seed: UInt64.random(in: 0...UInt64.max))
        while true {
            try Task.checkCancellation()
            switch try walk.next() {
            case .section(let cid, let mustSupply):
                let block: [UInt8]
                if let saved = try Self.savedBlock(cid, in: file, at: writer.position, verifier) {
                    block = saved
                    writer.skipSection(cid, blockByteCount: block.count)
                    source.noteLocal(cid, block)
                    meter.skip(block.count)
                } else {
                    block = try await source.block(cid)
                    try writer.writeSection(cid, block, to: output)
                }
                if mustSupply { try block.withUnsafeBytes { try walk.supply($0, for: cid) } }
            case .needBlock(let cid):
                let block = try await source.probe(cid)
                try block.withUnsafeBytes { try walk.supply($0, for: cid) }
            case .done:
                try file.truncate(to: writer.position)
                return writer.position
            }
        }
    }

    /// `nil` unless an intact section for `cid` starts at `offset`.
    private static func savedBlock(
        _ cid: CID, in file: FileDescriptor, at offset: Int, _ verifier: BlockVerifier
    ) throws -> [UInt8]? {
        let available = try file.loadByteCount() - offset
        guard available > cid.byteCount else { return nil }
        let head = try file.readAll(
            count: min(available, Varint.maximumByteCount + cid.byteCount), at: offset)
        var start = 0
        // An invalid length is corruption like any other.
        guard let length = try? head.withUnsafeBytes({ try Varint.decodeMinimal($0, at: &start) }),
            head[start...].starts(with: cid.bytes), length >= cid.byteCount,
            length <= min(available - start, cid.byteCount + CARReader.maximumBlockByteCount)
        else { return nil }
        let block = try file.readAll(
            count: Int(length) - cid.byteCount, at: offset + start + cid.byteCount)
        return try block.withUnsafeBytes { try verifier.verify(cid, $0) } ? block : nil
    }

    package func stream(_ emit: ([UInt8]) throws -> Void) async throws {
        var archive = try await VerifiedArchive(root, in: dataset, from: client, meter: meter)
        var completeness = try CARImport(
            roots: [root], scratch: ImportWorkshop.makeScratch(),
            seed: UInt64.random(in: 0...UInt64.max))
        var writer = CARWriter()
        try writer.writeHeader(roots: [root]) { bytes, _ in try emit(bytes) }
        var failoverCount = 0
        while true {
            let section: CARReader.Section
            do {
                guard let next = try await archive.next() else { break }
                section = next
            } catch ClientError.connectionLost where client.hasSeveralAddresses && failoverCount < 2
            {
                // An archive cannot begin in the middle, so the written blocks arrive again.
                failoverCount += 1
                archive = try await VerifiedArchive(root, in: dataset, from: client, meter: meter)
                continue
            } catch ClientError.connectionLost(_, let reason) {
                // The service also closes the connection when it reaches a block that it cannot read.
                throw DownloadError.failed(
                    "the CAR download stopped early: \(reason); retry, or check the dataset with "
                        + "ingest-cli verify")
            }
            let added = try section.block.withUnsafeBytes { try completeness.add(section.cid, $0) }
            if failoverCount > 0, added == .duplicate { continue }
            try writer.writeSection(section.cid, section.block) { bytes, _ in try emit(bytes) }
        }
        do {
            _ = try completeness.finish()
        } catch {
            if case CARImportError.scratch = error { throw error }
            throw VerificationError.incomplete(root: root, reason: "\(error)")
        }
    }
}
