import ArgumentParser
import FileImport
import Importer
import IngestAPI
import IngestClient
import Multiformats
import PosixIO
import ShardPlanner

struct VerifyCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "verify",
        abstract: "Read back a dataset and verify every block.",
        discussion: """
            Downloads all blocks under the root, checks each against its CID and checks that every \
            link resolves. It continues past failures and names the affected paths. The exit code is 4 \
            for corrupt or missing blocks, and 2 if blocks are only on unreachable servers.

            By default any intact replica satisfies the check. Use --from to check one server.

            Examples:
              ingest-cli verify photos
              ingest-cli verify --all --sample 100
            """)

    @Argument(help: "Dataset name or root CID.")
    var root: String?

    @Flag(help: "Verify all pinned roots.")
    var all = false

    @Option(help: "Verify only this many randomly chosen blocks per root.")
    var sample: Int?

    @Option(help: "Verify only the replicas and fragments on this server (name or ID).")
    var from: String?

    @Flag(inversion: .prefixedNo, help: "Show a progress bar. Default: on a terminal.")
    var progress: Bool?

    @OptionGroup var rootOptions: RootOptions
    @OptionGroup(title: "Service options") var service: ServiceOptions

    func validate() throws {
        guard all != (root != nil) else { throw ValidationError("specify either a root or --all") }
        if let sample, sample < 1 { throw ValidationError("--sample must be at least 1") }
    }

    func run() async throws {
        try await service.withClient { client in
            guard let root else { return try await verifyAll(client) }
            try await verify(try await resolve(root, client), named: root, client)
            // Only a hint: a CID or a version is not the name of a dataset.
            let entry = try? await client.catalogEntry(
                DatasetAddress(root, owner: rootOptions.owner))
            DraftNotice.show(entry?.drafts, of: entry?.name, advice: "they were not verified")
        }
    }

    private func resolve(_ root: String, _ client: ServiceClient) async throws -> CID {
        do {
            // No path may follow, so the dataset "a" does not make the dataset "a/b" ambiguous.
            return try await client.resolveRoot(root, owner: rootOptions.owner)
        } catch ClientError.refused(let document) where [400, 404].contains(document.status) {
            let path = try await ContentPath(
                RawArgument(argument: root), owner: rootOptions.owner, client)
            guard path.names.isEmpty else {
                throw CommandOutcome(
                    .local, "'\(root)' is not a root; specify a dataset name or CID without a path")
            }
            return path.root
        }
    }

    private func verifyAll(_ client: ServiceClient) async throws {
        var failed: [String] = []
        var (count, unavailableCount) = (0, 0)
        var next: String?
        repeat {
            let page = try await client.pins(named: nil, owner: nil, after: next)
            for pin in page.values {
                do {
                    try await verify(try CID(pin.cid), client)
                } catch  where CommandOutcome(error).code == .verificationFailed {
                    let message = CommandOutcome(error).message ?? pin.cid
                    Console.shared.printError("ingest-cli: \(message)")
                    failed.append(pin.cid)
                } catch let outcome as CommandOutcome where outcome.code == .refused {
                    Console.notify(outcome.message ?? pin.cid)
                    unavailableCount += 1
                } catch is NoCopies {
                    continue
                } catch ClientError.refused(let document) where document.code == 404 {
                    Console.shared.printError(
                        "ingest-cli: \(pin.cid) was removed during verification")
                    continue
                }
                count += 1
            }
            next = page.next
        } while next != nil
        // A name that nobody has must not pass for a peer without damage.
        if count == 0, let from { throw NoCopies(peer: from, holders: []) }
        guard failed.isEmpty else {
            throw CommandOutcome(
                .verificationFailed, "\(failed.count) of \(count) roots failed verification")
        }
        guard unavailableCount == 0 else {
            throw CommandOutcome(
                .refused, "\(unavailableCount) of \(count) roots have unavailable blocks")
        }
        if !service.isJSON { try Console.shared.printLine("\(count) roots, all complete") }
    }

    private func makeReport(_ root: CID, named name: String?, _ client: ServiceClient) async throws
        -> VerifyReport
    {
        var table = try await client.shardTable(root.description)
        if let name, table.hasOtherLayouts == true {
            // The name may be another owner's, or mean a newer version by now.
            let named = try await client.shardTable(
                client.shardSource(of: name, owner: rootOptions.owner))
            if named.root == table.root { table = named }
        }
        var blocks = Blocks(client: client, root: root)
        if let from { blocks.peer = try Self.restrict(&table, to: from) }
        if sample != nil || from != nil {
            var report = VerifyReport(root: table.root, isJSON: service.isJSON)
            switch (sample, from) {
            case (let count?, nil):
                try await TreeSample(root: root, client: client).verify(count: count, into: &report)
            case (let count?, _): report = try await readSome(count, of: table, blocks)
            case (nil, _): report = try await readEach(root, table, blocks)
            }
            var audit = TreeAudit(.nameKnownFaults, of: root, client)
            if !report.faults.isEmpty { try await audit.run(&report) }
            return report
        }
        // Another owner's shards must not stand in for these.
        if table.hasOtherLayouts == true { blocks.scope = .layout(clusterDAG: table.clusterDAG) }
        let report = try await download(root, table, blocks)
        guard report.isIntact, table.health == "unavailable", blocks.scope == .all else {
            return report
        }
        // Other roots may have supplied blocks, which are lost when those roots are removed.
        blocks.scope = .root
        return try await download(root, table, blocks)
    }

    private func download(_ root: CID, _ table: ShardTable, _ blocks: Blocks) async throws
        -> VerifyReport
    {
        let (client, meter) = (blocks.client, ProgressMeter(phase: "verifying"))
        let total = table.shards.reduce(0) { $0 + Int(clamping: $1.payloadBytes) }
        return try await ProgressBar(isWanted: progress).showing(meter, totalByteCount: total) {
            do {
                return try await readAll(root, blocks, meter)
            } catch  where Self.isAboutContent(error) {
                Console.shared.printError(
                    "ingest-cli: the download failed; checking each block individually")
                let report = try await audit(root, table, blocks)
                // A root that was removed meanwhile is refused here: it has lost nothing.
                _ = try await client.shardTable(report.root)
                return report
            }
        }
    }

    private func verify(_ root: CID, named name: String? = nil, _ client: ServiceClient)
        async throws
    {
        let report = try await makeReport(root, named: name, client)
        try report.print(isPartialCheck: sample != nil || from != nil)
        if !report.faults.isEmpty {
            let remedy =
                from == nil
                ? "add the content again from its source, with --no-base, or repeat its import"
                : "the cluster repairs these files if the other servers have intact data"
            throw CommandOutcome(
                .verificationFailed,
                "\(report.root): \(report.cids(.damaged).count) damaged and \(report.cids(.missing).count) missing "
                    + "blocks; \(remedy)")
        }
        if let outage = report.outage {
            throw CommandOutcome(
                .refused,
                "\(report.root): \(report.unavailableCount.counting("block")) could not be checked: \(outage)"
            )
        }
    }

    /// Replaces the shards by the files that one peer has of them.
    ///
    /// - Returns: The ID of the peer, which may be given by name.
    private static func restrict(_ table: inout ShardTable, to peer: String) throws -> String {
        let copies = table.shards.flatMap(\.peers)
        guard let id = copies.first(where: { $0.id == peer || $0.name == peer })?.id else {
            throw NoCopies(peer: peer, holders: Set(copies.map(\.name)))
        }
        table.shards = try table.shards.flatMap { shard in
            try shard.peers.filter { $0.id == id }.map { try file($0, of: shard) }
        }
        return id
    }

    /// A fragment has the format of a shard, with its cells as blocks.
    private static func file(
        _ copy: ShardTable.Copy, of shard: ShardTable.Shard
    ) throws -> ShardTable.Shard {
        guard let cid = copy.file, let code = shard.erasure else { return shard }
        // The number of blocks is the same in all formats.
        let layout = try FragmentCode(ErasureScheme(parsing: code), format: .sha256Cells)
            .layout(shardByteCount: Int(clamping: shard.fileBytes))
        var fragment = shard
        (fragment.cid, fragment.blocks) = (cid, UInt64(layout.blockCount))
        return fragment
    }

    /// Whether an error may come from the content, not from the way to the service.
    private static func isAboutContent(_ error: any Error) -> Bool {
        switch error {
        case ClientError.unreachable, is CancellationError, is IOError, CARImportError.scratch:
            false
        default: true
        }
    }

    // MARK: The usual way: one stream

    private func readAll(
        _ root: CID, _ source: Blocks, _ meter: ProgressMeter
    ) async throws -> VerifyReport {
        var archive = try await VerifiedArchive(
            root, scope: source.scope, from: source.client, meter: meter)
        var completeness = try CARImport(
            roots: [root], scratch: ImportWorkshop.makeScratch(),
            seed: UInt64.random(in: 0...UInt64.max))
        var report = VerifyReport(root: root.description, isJSON: service.isJSON)
        while let section = try await archive.next() {
            let addition = try section.block.withUnsafeBytes {
                try completeness.add(section.cid, $0)
            }
            guard case .new = addition else { continue }
            report.blocks += 1
            report.bytes += section.block.count
        }
        _ = try completeness.finish()
        return report
    }

    // MARK: Block by block

    private static let concurrentReadCount = 8

    /// Asks for blocks one by one.
    private struct Blocks {
        typealias Loaded = Result<[UInt8], any Error>
        let client: ServiceClient
        let root: CID
        /// The ID of the peer whose copies are read; `nil` when any will do.
        var peer: String?
        /// The shards that a walk of the DAG reads.
        var scope = ShardScope.all

        func load(_ cid: CID) async -> Loaded {
            do {
                if cid.isCellChecksum, let peer {
                    // The holder has compared the cell with its checksum.
                    return .success(try await client.loadBlock(cid, in: root, from: peer))
                }
                return .success(try await client.loadVerifiedBlock(cid, in: root, from: peer))
            } catch {
                return .failure(error)
            }
        }

        /// Concurrently, with the results in the given order.
        func load(_ cids: ArraySlice<CID>) async -> [(CID, Loaded)] {
            await withTaskGroup(of: (Int, Loaded).self) { group in
                for index in cids.indices {
                    group.addTask {
                        let loaded = await load(cids[index])
                        return (index, loaded)
                    }
                }
                let results = await group.reduce(into: []) { $0.append($1) }
                return results.sorted { $0.0 < $1.0 }.map { (cids[$0], $1) }
            }
        }
    }

    // MARK: A sample

    /// Random blocks of one peer's files, each as likely as any other.
    private func readSome(
        _ count: Int, of table: ShardTable, _ source: Blocks
    ) async throws -> VerifyReport {
        var report = VerifyReport(root: table.root, isJSON: service.isJSON)
        let total = table.shards.reduce(0) { $0 + $1.blocks }
        guard total > 0 else { return report }
        let places = (0..<count).map { _ in UInt64.random(in: 0..<total) }.sorted()
        var (start, next) = (UInt64(0), places[...])
        for shard in table.shards {
            let chosen = next.prefix { $0 < start + shard.blocks }
            next = next.dropFirst(chosen.count)
            if !chosen.isEmpty {
                // List nodes are made from the state and count as no block.
                let counted = (report.blocks, report.bytes)
                let blocks = try await list(shard, source, &report)
                (report.blocks, report.bytes) = counted
                for place in chosen where Int(place - start) < blocks.count {
                    try Task.checkCancellation()
                    try await read(blocks[Int(place - start)], source, &report)
                }
            }
            start += shard.blocks
        }
        return report
    }

    // MARK: All of them, after a failure or from one peer

    private func readEach(
        _ root: CID, _ table: ShardTable, _ source: Blocks
    ) async throws -> VerifyReport {
        var report = VerifyReport(root: root.description, isJSON: service.isJSON)
        for shard in table.shards {
            var pending = try await list(shard, source, &report)[...]
            while !pending.isEmpty {
                try Task.checkCancellation()
                let batch = pending.prefix(Self.concurrentReadCount)
                pending = pending.dropFirst(batch.count)
                for (cid, result) in await source.load(batch) { try count(result, cid, &report) }
            }
        }
        return report
    }

    private func audit(_ root: CID, _ table: ShardTable, _ source: Blocks) async throws
        -> VerifyReport
    {
        var report = VerifyReport(root: root.description, isJSON: service.isJSON)
        var audit = TreeAudit(.verifyAll, of: root, scope: source.scope, source.client)
        do {
            try await audit.run(&report)
        } catch let error as DAGReadError {
            throw VerificationError.incomplete(root: root, reason: "\(error)")
        }
        if audit.isTruncated { report.addFaults(of: try await readEach(root, table, source)) }
        return report
    }

    /// The blocks of a shard, from its list nodes.
    private func list(
        _ shard: ShardTable.Shard, _ source: Blocks, _ report: inout VerifyReport
    ) async throws -> [CID] {
        guard let block = try await read(try CID(shard.cid), source, &report) else { return [] }
        let links = try ListNode.decode(block)
        // Fewer are leaves of the list. During a conversion, a fragment's count can be another code's.
        if UInt64(links.count) == shard.blocks || links.first?.codec != .dagCBOR { return links }
        var all: [CID] = []
        for leaf in links {
            if let inner = try await read(leaf, source, &report) {
                all += try ListNode.decode(inner)
            }
        }
        return all
    }

    @discardableResult
    private func read(
        _ cid: CID, _ source: Blocks, _ report: inout VerifyReport
    ) async throws -> [UInt8]? {
        try count(await source.load(cid), cid, &report)
    }

    @discardableResult
    private func count(_ result: Blocks.Loaded, _ cid: CID, _ report: inout VerifyReport) throws
        -> [UInt8]?
    {
        do {
            let block = try result.get()
            report.blocks += 1
            report.bytes += block.count
            return block
        } catch {
            try report.record(error, for: cid)
            return nil
        }
    }
}

/// A peer has nothing of a root, so that nothing can be said of its copies.
private struct NoCopies: Error, CustomStringConvertible {
    let peer: String
    /// Names of those that have some.
    let holders: Set<String>

    var description: String {
        let others =
            holders.isEmpty
            ? "" : "; servers with replicas: \(holders.sorted().joined(separator: ", "))"
        return "server '\(peer)' holds no replicas to verify\(others)"
    }
}
