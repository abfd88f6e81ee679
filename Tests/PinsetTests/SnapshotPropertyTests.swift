import Multiformats
import SeededRandom
import ShardPlanner
import Testing

@testable import Pinset

/// Every state loads from the snapshot that a peer writes of its saved rows.
struct SnapshotPropertyTests {
    @Test(arguments: 1...6 as ClosedRange<UInt64>)
    func aStateWithEveryKindOfRowLoadsFromItsSnapshot(seed: UInt64) throws {
        var history = try RandomHistory(seed: seed)
        var saved: [[UInt8]: StateRow] = [:]
        var missing = StateTable.allCases
        for table in history.shuffledTables(rounds: 3) {
            try history.addRow(to: table)
            for change in history.cluster.log.state.drainChanges() {
                switch change {
                case .upsert(let row): saved[[row.table.rawValue] + row.key] = row
                case .delete(let table, let key): saved[[table.rawValue] + key] = nil
                }
            }
            // As SQLite returns them.
            let rows = saved.sorted { $0.key.lexicographicallyPrecedes($1.key) }.map(\.value)
            try #require(rows.contains { $0.table == table }, "no row was added to \(table)")
            let loaded = try StateSnapshot.read(Self.snapshot(of: rows))
            #expect(loaded.digest() == history.cluster.state.digest(), "after a row of \(table)")
            let absent = Set(StateTable.allCases).subtracting(rows.map(\.table))
            if absent.count < missing.count { missing = Array(absent) }
        }
        #expect(missing == [], "one state must have rows of all tables")
    }

    @Test(arguments: 1...ClusterVersion.newest)
    func aRecoveredStateLoadsAtEveryClusterVersion(version: Int) throws {
        var state = TestCluster(version: version).state
        state.beginEpoch(1, covering: LogCoverage(), knownID: state.lastCatalogID)
        var rows: [StateRow] = []
        state.forEachRow { rows.append($0) }
        #expect(try StateSnapshot.read(Self.snapshot(of: rows)).digest() == state.digest())
    }

    private static func snapshot(of rows: [StateRow]) throws -> [[UInt8]] {
        var writer = StateSnapshotWriter()
        let lines = try rows.map { try writer.line(of: $0) }
        return [writer.head] + lines + [writer.end]
    }
}

private struct RandomHistory {
    var cluster: DatasetCluster
    private var random: SeededGenerator

    init(seed: UInt64) throws {
        random = SeededGenerator(seed: seed)
        cluster = DatasetCluster(peers: "abc")
        try cluster.addVersion("first")
    }

    mutating func shuffledTables(rounds: Int) -> [StateTable] {
        (0..<rounds).flatMap { _ in StateTable.allCases }.shuffled(using: &random)
    }

    /// The switch is exhaustive, so a new table needs commands here.
    mutating func addRow(to table: StateTable) throws {
        let name = randomName()
        switch table {
        case .header, .request: try cluster.run(.setMode(.balancing, isOn: .random(using: &random)))
        case .peer: try cluster.run(.joinPeer(Names.join(name, capacity: 1 << 40)))
        case .upload, .uploadShard, .shard, .holder:
            _ = try cluster.begin(name, with: cluster.options())
        case .root, .claim: try cluster.addVersion(name)
        case .dataset: try cluster.addVersion(name, to: randomName(beyondASCII: true))
        case .drop:
            try cluster.run(.abortUpload(cluster.begin(name, with: cluster.options()), reason: ""))
        case .removedRoot:
            try cluster.addVersion(name, to: name)
            let end = LogTime(millisecondsSinceEpoch: 1 << 50)
            try cluster.run(.catalog(.removeDataset(cluster.named(name).id, until: end)))
        case .token, .owner:
            let owner = randomName(beyondASCII: true)
            try cluster.run(.addToken(TokenRecord(name, name: owner, scopes: [.read])))
        case .draft, .detached: try cluster.write(name, to: name)
        case .index:
            try cluster.addVersion(name)
            try cluster.index(cluster.layout(of: name), in: "index " + name)
        case .importJob: try startImport(name)
        case .recovery:
            try cluster.write(name, to: name)
            try cluster.run(.catalog(.discardDraft(DraftID(dataset: cluster.dataset, name: name))))
        }
    }

    private mutating func startImport(_ id: String) throws {
        let draft = ".import-" + id
        let request = ImportRequest(
            id: id, options: try cluster.options(draft: draft), source: "s3://b/" + id,
            parameters: "", draft: draft, keepsGoing: false)
        try cluster.run(.catalog(.importing(.start(request, list: nil))))
        if .random(using: &random) { try cluster.run(.catalog(.importing(.cancel(id)))) }
    }

    private mutating func randomName(beyondASCII: Bool = false) -> String {
        let letters = Array("abzAZ09" + (beyondASCII ? "é\u{212B}表😀" : ""))
        let count = Int.random(in: 7...10, using: &random)
        return String((0..<count).compactMap { _ in letters.randomElement(using: &random) })
    }
}
