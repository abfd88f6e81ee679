import FileImport
import Importer
import IngestAPI
import IngestClient
import Multiformats
import ShardPlanner

/// Plans an add: what shards there would be and where they would go.
struct DryRun {
    let parameters: AddParameters
    let client: ServiceClient
    let context: UploadContext
    let policy: CatalogEntry.Policy?
    let isJSON: Bool
    /// Omits the list of shards.
    let isSummary: Bool

    /// - Parameter report: Tells what was left out; whether that makes the plan partial.
    /// - Returns: Whether one was.
    func run(
        _ inputs: [AddInput], bar: ProgressBar, _ report: ([WalkOmissions]) -> Bool
    ) async throws -> Bool {
        let shardByteLimit = try await loadShardByteLimit()
        var isPartial = false
        for input in inputs {
            let sink = PlanSink(shardLimit: shardByteLimit, scratch: context.workshop.scratch)
            let version = try await compareWithBase(input, sink)
            let (root, omissions) =
                if let version { (version.root, version.omissions) } else {
                    try await hash(input, sink, bar)
                }
            if report(omissions) { isPartial = true }
            var plan = try sink.finish(root: root.cid)
            let placement = try await place(&plan)
            let byteCount = plan.shards.reduce(0) { $0 + $1.fileByteCount }
            if !isSummary, byteCount >= UploadContext.streamedByteCount {
                Console.notify(
                    "the shards are estimates: each stream of an upload fills shards of its own")
            }
            try print(plan, placement, version?.summary.map(VersionReport.init))
            if let left = placement.answer.quotaLeftBytes, plan.payloadByteCount > left {
                Console.shared.warn(
                    "these \(ByteCountText.text(plan.payloadByteCount)) exceed your quota, which "
                        + "leaves \(ByteCountText.text(left)); remove data, or ask for a larger quota"
                )
            }
            if let warning = placement.warning { Console.shared.warn(warning) }
        }
        return isPartial
    }

    /// The service applies the rest of the policy when it places the shards.
    private func loadShardByteLimit() async throws -> Int? {
        guard parameters.pin.requestedShardByteLimit == nil else {
            return parameters.shardByteLimit
        }
        var inherited = policy?.shardSize
        if inherited == nil, parameters.isSharded {
            do {
                inherited = try await client.plan(fileByteCounts: [], parameters.pin.queryItems)
                    .shardSize
            } catch ClientError.unreachable {
                // `place` reports that.
            }
        }
        guard let inherited else { return parameters.shardByteLimit }
        return inherited == 0 ? nil : Int(clamping: inherited)
    }

    private func compareWithBase(_ input: AddInput, _ sink: PlanSink) async throws -> VersionPlan? {
        do {
            let upload = SourceUpload(input, parameters, identity: [], in: context)
            return try await upload.preview(newBlocks: sink)
        } catch ClientError.unreachable where context.base == .newestVersion {
            Console.notify("the plan ignores earlier versions, because the service is unreachable")
            return nil
        }
    }

    private func hash(
        _ input: AddInput, _ sink: PlanSink, _ bar: ProgressBar
    ) async throws -> (ImportedEntry, [WalkOmissions]) {
        let meter = ProgressMeter(phase: "hashing")
        let pipeline = try context.workshop.makePipeline(parameters.importOptions(), sink: sink)
        let job = LocalImport(input: input, pipeline: pipeline, meter: meter)
        return try await bar.showing(meter, totalByteCount: nil, job.run)
    }

    /// Asks the service where the shards would go. Without one, that is left open: no reason to keep the
    /// rest of the plan back.
    private func place(_ plan: inout ShardPlan) async throws -> PlannedPlacement {
        let sizes = plan.shards.map(\.fileByteCount)
        if sizes.isEmpty { return PlannedPlacement() }
        do {
            var placement = PlannedPlacement(
                answer: try await client.plan(fileByteCounts: sizes, parameters.pin.queryItems))
            do {
                for peer in try await client.peers() {
                    placement.peerNames[peer.id] = peer.peername
                }
                if placement.answer.disks != nil {
                    for disk in try await client.disks() {
                        placement.diskNames[disk.id] = disk.name
                    }
                }
            } catch ClientError.refused(let document) where document.status == 403 {
                // A token that is only for adding: peers are told by their IDs.
            }
            for (index, chosen) in zip(plan.shards.indices, placement.answer.shards) {
                plan.shards[index].peers = try chosen.map { try PeerID($0) }
            }
            return placement
        } catch let error as ClientError {
            guard case .unreachable = error else { throw error }
            Console.shared.printError("ingest-cli: the plan omits server allocations: \(error)")
            return PlannedPlacement()
        }
    }

    // MARK: Printing

    private func print(_ plan: ShardPlan, _ placement: PlannedPlacement, _ version: VersionReport?)
        throws
    {
        if isJSON {
            return try Console.shared.printLine(
                JSONBody.encode(PlanDocument(plan, placement, version)))
        }
        try Console.shared.printLine("root         \(plan.root)")
        if isSummary { return try summarize(plan, placement.answer, version) }
        for line in version?.lines(isDryRun: true) ?? ["cluster DAG  \(plan.clusterDAG)"] {
            try Console.shared.printLine(line)
        }
        try Console.shared.printLine("profile      \(parameters.profile.rawValue)")
        var table = TextTable(["SHARD", "CID", "BLOCKS", "BYTES", "FILE BYTES", "PEERS"])
        table.terminalLayout = .shards
        table.rightAligned = [0, 2, 3, 4]
        for (index, shard) in plan.shards.enumerated() {
            table.add([
                "\(shard.number)", "\(shard.cid)", "\(shard.blockCount)",
                "\(shard.payloadByteCount)", "\(shard.fileByteCount)",
                placement.holdersText(ofShard: index),
            ])
        }
        try table.print()
        if let code = placement.answer.erasure?.compactMap(\.self).first {
            try Console.shared.printLine("erasure code \(code); #N is the number of a fragment")
        }
        try Console.shared.printLine(
            "\(plan.shards.count) \(plan.shards.count == 1 ? "shard" : "shards"), "
                + "\(ByteCountText.text(plan.payloadByteCount)); nothing was sent")
        // The standard output of a pipe keeps its released lines.
        for line in forecast(placement.answer) { Console.shared.printError(line) }
    }

    private func summarize(_ plan: ShardPlan, _ answer: PlanAnswer, _ version: VersionReport?)
        throws
    {
        let size =
            "\(ByteCountText.text(plan.payloadByteCount)) in \(plan.shards.count.grouped("new shard")); nothing was sent"
        for line in (version?.lines(isDryRun: true) ?? []) + [size] + forecast(answer) {
            try Console.shared.printLine(line)
        }
    }

    /// Each server's use afterwards, and what the new shards would survive.
    private func forecast(_ answer: PlanAnswer) -> [String] {
        guard let capacity = answer.capacity, let tolerated = answer.toleratedFailures else {
            return []
        }
        let table =
            answer.servers.map { [""] + UseBar.table(of: $0).shownLines } ?? []
        let survived = tolerated.phrase(
            insteadOf: capacity.tiers.first?.toleratedFailures ?? tolerated)
        return table + [
            "With \(capacity.redundancy.phrase), the new data would survive \(survived)."
        ]
    }
}

/// Where the service would put the shards of a plan.
private struct PlannedPlacement {
    var answer = PlanAnswer(shards: [])
    var peerNames: [String: String] = [:]
    var diskNames: [String: String] = [:]

    var warning: String? {
        guard let count = answer.weakerShards, count > 0, let capacity = answer.capacity else {
            return nil
        }
        let full =
            capacity.limitedBy.isEmpty ? "" : " on \(CapacityDocument.list(capacity.limitedBy))"
        return
            "\(count.grouped) of \(answer.shards.count.grouped("shard")) would be misplaced for lack of space\(full); see ingest-cli capacity"
    }

    func holdersText(ofShard index: Int) -> String {
        guard index < answer.shards.count else { return "-" }
        let holders = (answer.disks ?? answer.shards)[index].map {
            diskNames[$0] ?? peerText($0, peerNames[$0])
        }
        guard answer.erasure?[index] != nil else { return holders.joined(separator: " ") }
        return holders.enumerated().map { "#\($0) \($1)" }.joined(separator: ", ")
    }
}

/// A plan in JSON, with the field names of a shard table.
private struct PlanDocument: Encodable {
    struct Shard: Encodable {
        var number: Int
        var cid: String
        var blocks: Int
        var payloadByteCount: Int
        var fileByteCount: Int
        var peers: [String]
        var disks: [String]?
        var erasure: String?

        enum CodingKeys: String, CodingKey {
            case number, cid, blocks, peers, disks, erasure
            case payloadByteCount = "payload_bytes"
            case fileByteCount = "file_bytes"
        }
    }

    var root: String
    /// Absent with a base: it also lists the reused shards, which only the service knows.
    var clusterDAG: String?
    var version: VersionReport?
    var shards: [Shard]
    var toleratedFailures: ToleratedFailures?
    var servers: [ServerUse]?

    enum CodingKeys: String, CodingKey {
        case root, shards, version, servers
        case toleratedFailures = "tolerated_failures"
        case clusterDAG = "cluster_dag"
    }

    init(_ plan: ShardPlan, _ placement: PlannedPlacement, _ version: VersionReport?) {
        self.version = version
        toleratedFailures = placement.answer.toleratedFailures
        servers = placement.answer.servers
        root = plan.root.description
        clusterDAG = version == nil ? plan.clusterDAG.description : nil
        shards = plan.shards.enumerated().map { index, shard in
            Shard(
                number: shard.number, cid: shard.cid.description, blocks: shard.blockCount,
                payloadByteCount: shard.payloadByteCount, fileByteCount: shard.fileByteCount,
                peers: shard.peers.map(\.description), disks: placement.answer.disks?[index],
                erasure: placement.answer.erasure?[index])
        }
    }
}
