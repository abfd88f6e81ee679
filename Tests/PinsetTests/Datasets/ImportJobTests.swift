import Multiformats
import ShardPlanner
import Testing

@testable import Pinset

struct ImportJobTests {
    private var cluster = DatasetCluster(peers: "abc")
    private let a = Names.peer("a")
    private let b = Names.peer("b")
    private let c = Names.peer("c")

    @Test mutating func aStageBeginsWhenThePreviousOneIsComplete() throws {
        try start()
        #expect(try claim(by: b) == nil)
        try list(units: 3, joins: 1)
        let (first, second) = (try #require(try claim(by: b)), try #require(try claim(by: c)))
        try complete(second)
        #expect(try claim(by: c) == nil)
        try complete(first)
        try complete(#require(try claim(by: c)))
        #expect(try job.stage == .committing && job.completedUnitCount == 3)
        try cluster.check()
    }

    @Test mutating func theLeaseOfAPeerThatIsDownPassesOnAndCannotWrite() throws {
        try start()
        try list(units: 1)
        let lost = try #require(try claim(by: b))
        let write = try prepare(lost)
        #expect(try claim(by: c) == nil)
        try cluster.stop([b])
        #expect(try claim(by: c)?.task == lost.task)
        #expect(cluster.state.upload(lost.id)?.isOpen == false)
        #expect(throws: Refusal.catalog(.draftChanged)) {
            try run(.complete("job", lease: lost.id, write, ImportReport()))
        }
        #expect(throws: Refusal.catalog(.draftChanged)) {
            try run(.fail("job", lease: lost.id, code: "no-space", message: ""))
        }
    }

    @Test mutating func onlyTheLastLeaseCommitsAndThatEndsTheJob() throws {
        try start()
        try list(units: 1)
        try complete(#require(try claim(by: b)))
        var options = try cluster.options(draft: ".import-x")
        options.request?.commitsDraft = true
        options.sources = try #require(cluster.state.draft(job.draft)).writes.map(\.id)
        let upload = try cluster.begin("nodes", with: options)
        #expect(throws: Refusal.self) { try cluster.finish(upload, as: "v1") }
        _ = try claim(by: options.coordinator)
        try cluster.finish(upload, as: "v1")
        #expect(try job.ending == .done(version: 1, root: Names.cid("v1"), isNew: true))
        #expect(cluster.state.allDrafts.isEmpty)
        try cluster.check()
    }

    @Test mutating func aFailedObjectKeepsTheDraftUntilTheJobIsCancelled() throws {
        try start()
        #expect(throws: Refusal.catalog(.editInProgress)) { try start("twin") }
        try list(units: 1)
        var report = ImportReport()
        for number in 0..<150 { report.failed.add(path: "\(number)", reason: "refused") }
        try complete(#require(try claim(by: b)), report)
        #expect(try job.ending == .incomplete)
        #expect(try job.totals.failed.count == 150 && job.totals.failed.items.count == 100)
        #expect(try cluster.state.allDrafts == [cluster.state.keptDraft(of: job)])
        try cluster.check()
        try run(.cancel("job"))
        try cluster.check()
        #expect(
            cluster.stores([]) && cluster.state.dataset(named: "dataset", owner: "alice") == nil)
    }

    @Test mutating func tooManyErrorsInARowFailTheJob() throws {
        try start()
        for _ in 0..<ImportJob.errorLimit {
            try run(.release("job", lease: #require(try claim(by: a)).id, error: "no quorum"))
        }
        #expect(try job.ending == .failed(code: "unavailable", message: "no quorum"))
    }

    @Test mutating func importsNeedClusterVersion4() {
        cluster = DatasetCluster(peers: "abc", version: 3)
        #expect(throws: Refusal.self) { try start() }
    }

    private var job: ImportJob { get throws { try #require(cluster.state.importJob("job")) } }

    private mutating func run(_ command: ImportCommand) throws {
        let command = Command.catalog(.importing(command))
        #expect(try Command(decoding: command.encoded) == command)
        try cluster.run(command)
    }

    private mutating func start(_ id: String = "job") throws {
        var options = try cluster.options(draft: ".import-x")
        options.coordinator = a
        let request = ImportRequest(
            id: id, options: options, source: "s3://b/", parameters: "", draft: ".import-x",
            keepsGoing: false)
        try run(.start(request, list: nil))
    }

    private mutating func claim(by peer: PeerID) throws -> ImportJob.Lease? {
        let id = Names.upload("lease \(cluster.log.nextIndex)")
        try run(.claim("job", peer, lease: id))
        return try job.leases.first { $0.id == id }
    }

    private mutating func prepare(_ lease: ImportJob.Lease) throws -> DraftCommit {
        let draft = try lease.task == 0 ? job.table : job.draft
        try cluster.run(.openUpload(lease.id, cluster.options(draft: draft.name)))
        try cluster.fill(lease.id, ["shard \(lease.task)"])
        return DraftCommit(
            upload: lease.id, run: Names.cid("run \(lease.task)"), shardCount: 1, changeCount: 1,
            byteCount: 1)
    }

    private mutating func complete(_ lease: ImportJob.Lease, _ report: ImportReport = .init())
        throws
    {
        try run(.complete("job", lease: lease.id, prepare(lease), report))
    }

    private mutating func list(units: Int, joins: Int = 0) throws {
        var report = ImportReport()
        (report.unitCount, report.joinCount) = (units, joins)
        try complete(#require(try claim(by: a)), report)
    }
}
