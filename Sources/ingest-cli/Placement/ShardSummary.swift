import IngestAPI
import ShardPlanner

/// Where the shards of a root are, for a terminal. Its memory does not depend on their number.
struct ShardSummary {
    /// What one disk holds.
    struct Holding {
        var fileCount = 0
        var byteCount = 0
        /// By column of the map.
        var fileCounts = [Int](repeating: 0, count: ShardSummary.columnLimit)
        var unreadableColumns: Set<Int> = []
    }

    static let columnLimit = 56
    private static let exampleLimit = 5

    private(set) var names: DiskNames
    private(set) var holdings: [String: Holding] = [:]
    /// The worst state in each column of the map.
    private(set) var columnStates: [ShardState] = []
    /// The number of the first shard in each column.
    private(set) var columnNumbers: [Int] = []
    private(set) var shardsPerColumn = 1
    private let title: String
    private var counts: [ShardState: Int] = [:]
    private var examples: [ShardState: [ShardTable.Shard]] = [:]
    private var shardCount = 0
    private var byteCount = 0
    private var codes: Set<String> = []
    /// The first page without its shards.
    private var table: ShardTable?

    init(title: String, names: DiskNames) {
        self.title = title
        self.names = names
    }

    mutating func add(_ page: ShardTable) {
        if table == nil {
            table = page
            table?.shards = []
            shardsPerColumn =
                max(0, (page.shardCount ?? page.shards.count) - 1) / Self.columnLimit + 1
        }
        for (shard, state) in zip(page.shards, ShardState.all(in: page, peerCount: names.peerCount))
        { add(shard, state) }
    }

    private mutating func add(_ shard: ShardTable.Shard, _ state: ShardState) {
        let column = min(shardCount / shardsPerColumn, Self.columnLimit - 1)
        if column == columnStates.count {
            columnStates.append(state)
            columnNumbers.append(shard.number)
        }
        columnStates[column] = max(columnStates[column], state)
        shardCount += 1
        byteCount += Int(clamping: shard.payloadBytes)
        counts[state, default: 0] += 1
        if state >= .misplaced, counts[state, default: 0] <= Self.exampleLimit {
            examples[state, default: []].append(shard)
        }
        if let code = shard.erasure { codes.insert(code) }
        let dataCount = max(1, shard.erasure.flatMap { Int($0.prefix(while: \.isNumber)) } ?? 1)
        for file in shard.peers {
            let id = names.note(peer: file.id, name: file.name, disk: file.disk)
            var holding = holdings.removeValue(forKey: id) ?? Holding()
            holding.fileCount += 1
            holding.byteCount +=
                Int(clamping: shard.fileBytes) / (file.fragment == nil ? 1 : dataCount)
            holding.fileCounts[column] += 1
            if file.state != "stored" { holding.unreadableColumns.insert(column) }
            holdings[id] = holding
        }
    }

    /// `photos@2: 328 MiB in 19 shards, erasure code 4+2; survives 1 server or 2 disks`.
    var headLines: [String] {
        guard let table else { return [] }
        let code = codes.isEmpty ? table.erasure : codes.sorted().joined(separator: " and ")
        let redundancy =
            code.map(RedundancyDocument.init(erasure:))
            ?? RedundancyDocument(
                replicasMin: table.replicationFactorMin, replicasMax: table.replicationFactorMax)
        let condition =
            counts[.unavailable] != nil
            ? "; some data is unavailable"
            : table.toleratedFailures.map { "; survives \($0.phrase)" } ?? ""
        return HealthText.wrapped(
            "\(title): \(ByteCountText.text(byteCount)) in \(shardCount.grouped("shard")), \(redundancy.phrase)\(condition)",
            after: "")
    }

    /// A row for each disk, or for each server that has files if the disks are many.
    var diskTable: TextTable {
        let (servers, showsDisks) = (names.servers, names.showsDisks)
        let second = showsDisks ? "DISK" : "DISKS"
        let head = [
            "SERVER", second, codes.isEmpty ? "REPLICAS" : "FRAGMENTS", "STORED", "DISK USE",
        ]
        var text = TextTable(head)
        text.rightAligned = showsDisks ? [2, 3] : [1, 2, 3]
        let hasSecond = servers.contains { $0.disks.count > 1 }
        let omitted = (hasSecond ? [] : [second]) + (names.hasUse ? [] : ["DISK USE"])
        text.terminalLayout = TerminalLayout(
            columns: head.filter { !omitted.contains($0) }, elastic: ["SERVER", "DISK"])
        for server in servers {
            let usedCount = server.disks.count { holdings[$0.id] != nil }
            if showsDisks {
                for (index, disk) in server.disks.enumerated() {
                    text.add([index == 0 ? server.name : "", disk.label] + cells(of: [disk]))
                }
            } else if usedCount > 0 {
                text.add(
                    [server.name, "\(usedCount) of \(server.disks.count)"] + cells(of: server.disks)
                )
            }
        }
        return text
    }

    private func cells(of disks: [DiskNames.Disk]) -> [String] {
        let (held, documents) = (disks.compactMap { holdings[$0.id] }, disks.compactMap(\.document))
        let online = documents.filter { ["up", "draining"].contains($0.state) }
        let use =
            online.isEmpty
            ? documents.first?.state ?? "-"
            : UseBar.text(
                used: online.reduce(0) { $0 + Int(clamping: $1.usedBytes) },
                of: online.reduce(0) { $0 + Int(clamping: $1.capacityBytes) })
        return [
            held.reduce(0) { $0 + $1.fileCount }.grouped,
            ByteCountText.text(held.reduce(0) { $0 + $1.byteCount }), use,
        ]
    }

    /// The counts by state, and the first shards of each bad state with their causes.
    var attentionLines: [String] {
        var lines = HealthText.wrapped(ShardState.sentence(for: counts, of: shardCount), after: "")
        guard !examples.isEmpty else { return lines }
        let servers = names.servers
        for (state, shards) in examples.sorted(by: { $0.key > $1.key }) {
            for shard in shards {
                lines += HealthText.wrapped(
                    Self.cause(of: shard, state, servers),
                    after: "  \(state.sign) shard \(shard.number): ")
            }
            let rest = counts[state, default: 0] - shards.count
            if rest > 0 { lines.append("  \(state.sign) and \(rest.grouped) more") }
        }
        return lines + ["`ingest-cli health` has the remedy, and --all lists every shard."]
    }

    private static func cause(
        of shard: ShardTable.Shard, _ state: ShardState, _ servers: [DiskNames.Server]
    ) -> String {
        let noun = shard.erasure == nil ? "replica" : "fragment"
        func places(_ isIncluded: (ShardTable.Copy) -> Bool) -> [(
            server: DiskNames.Server, disks: [DiskNames.Disk]
        )] {
            let ids = Set(shard.peers.filter(isIncluded).map(\.holderID))
            return servers.map { server in (server, server.disks.filter { ids.contains($0.id) }) }
                .filter { !$0.1.isEmpty }
        }
        if state == .misplaced {
            return crowding(of: shard, noun: noun, places { _ in true }.map { ($0, $1.count) })
        }
        let faults = [("lost", "offline"), ("damaged", "damaged")].compactMap {
            value, word -> String? in
            let found = places { $0.state == value }.flatMap { server, disks in
                disks.map { server.disks.count > 1 ? "\(server.name):\($0.label)" : server.name }
            }
            return found.isEmpty ? nil : "\(word) on \(CapacityDocument.list(found))"
        }
        return ([shard.peers.count { $0.state == "stored" }.counting("readable \(noun)")] + faults)
            .joined(separator: "; ")
    }

    /// Names the fullest server, or the fullest zone if the shard survives every server.
    private static func crowding(
        of shard: ShardTable.Shard, noun: String, _ places: [(server: DiskNames.Server, count: Int)]
    ) -> String {
        // A fragment that is being moved has two copies.
        let fragmentCount = Set(shard.peers.compactMap(\.fragment)).count
        let count = fragmentCount > 0 ? fragmentCount : shard.peers.count
        let dataCount = shard.erasure.flatMap { Int($0.prefix(while: \.isNumber)) } ?? 1
        let onServer = places.max { $0.count < $1.count }
        let inZones = places.reduce(into: [String: Int]()) { counts, place in
            if let zone = place.server.zone { counts[zone, default: 0] += place.count }
        }
        if let (zone, inZone) = inZones.max(by: { ($0.value, $1.key) < ($1.value, $0.key) }),
            let onServer, onServer.count <= count - dataCount, inZone > onServer.count
        {
            return "\(inZone) of its \(count.counting(noun)) are in zone \(zone)"
        }
        guard let onServer, onServer.count > 1 else {
            return "one of its \(noun)s is on a server that its policy excludes"
        }
        return "\(onServer.count) of its \(count.counting(noun)) are on \(onServer.server.name)"
    }
}
