import FileImport
import Foundation
import HTTPTypes
import Hummingbird
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import SeededRandom
import Synchronization
import Testing

@testable import ClusterCore
@testable import IngestClient
@testable import ingestd

/// Uploads a pipe with the real client, and lets something happen at each of its requests in turn.
///
/// `PROGRESS_SEEDS=500` runs more seeds, and `PROGRESS_SEED=N` only one.
struct KeptProgressOfPipesTests {
    private static let seeds =
        environment("PROGRESS_SEED").flatMap { UInt64($0) }.map { [$0] }
        ?? Array(0..<(environment("PROGRESS_SEEDS").flatMap { UInt64($0) } ?? 8))

    @Test(arguments: seeds) func aPipeSurvivesTheLossOfEachResponse(seed: UInt64) async throws {
        try await InProcessAPI.run { api in
            try await PipeScene(api, seed: seed, isLarge: false).atEachRequest { _ in false }
        }
    }

    @Test(arguments: seeds) func aPipeSurvivesTheDeletionOfItsBase(seed: UInt64) async throws {
        try await InProcessAPI.run { api in
            // Large files take longer. They matter most to `put`, which also reuses dead blocks.
            let scene = try await PipeScene(
                api, seed: seed, isLarge: seed % 4 == 1 || seed % 16 >= 8)
            try await scene.atEachRequest {
                try await scene.deleteVersions(of: $0)
                return true
            }
        }
    }
}

/// A dataset with two versions of one file, and a pipe that has blocks of both.
private struct PipeScene: Sendable {
    private enum Command: CaseIterable { case add, put, addTar, putCAR }

    private enum Deletion: CaseIterable {
        /// The base stays, and compaction takes its dead blocks.
        case earlierVersion
        /// A later version has some of the base's shards.
        case baseAfterEdit
        case baseAfterReplacement
    }

    private static let chunkByteCount = 64
    private static let options = "chunker=size-\(chunkByteCount)"

    private let api: InProcessAPI
    private let command: Command
    private let isStreamed: Bool
    private let deletion: Deletion
    private let token = "writer"
    private let versions: [[UInt8]]
    private let content: [UInt8]

    /// Eight consecutive seeds have each command with and without streams.
    ///
    /// - Parameter isLarge: The second version is a stack, whose index has the first one's blocks.
    init(_ api: InProcessAPI, seed: UInt64, isLarge: Bool) async throws {
        var random = SeededGenerator(seed: seed)
        self.api = api
        command = Command.allCases[Int(seed % 4)]
        isStreamed = seed / 4 % 2 == 1
        deletion = Deletion.allCases[Int((seed + 2) % 3)]
        let keptCount = isLarge ? PinsetState.smallLayout.blockCount : 20
        let parts = [keptCount, 10, 10, 10].map { random.bytes($0 * Self.chunkByteCount) }
        versions = [parts[0] + parts[1], parts[0] + parts[2]]
        content = parts.flatMap(\.self)
        // A restricted token may reuse only the blocks that the base's root reaches.
        let isRestricted = seed % 7 == 6
        try await api.addToken(token, writes: isRestricted ? ["set*"] : [])
    }

    /// Uploads the pipe once for each of its requests, each time to a new dataset.
    ///
    /// - Parameter event: Gets the dataset, and returns whether the response is delivered.
    func atEachRequest(_ event: @escaping @Sendable (String) async throws -> Bool) async throws {
        let path = NSTemporaryDirectory() + "pipe-" + UUID().uuidString
        let (bytes, storedPath) = try await makeInput()
        try Data(bytes).write(to: URL(filePath: path))
        // A leftover file does not affect other tests.
        defer { try? FileManager.default.removeItem(atPath: path) }
        for number in 0... {
            let name = "set\(number)"
            for version in versions { try await store(version, at: name + "/f") }
            let requests = Requests()
            let version = try await api.serving {
                try await requests.number(of: $0) == number ? event(name) : true
            } to: {
                try await upload(path, to: name, at: $0)
            }
            try await expectContent(at: storedPath, of: name, version: version)
            try await api.perform(.delete, "/catalog/\(name)?keep-for=none", as: token)
            guard number < requests.count else { return }
        }
    }

    /// Deletes versions permanently, and compacts the shards that they leave.
    func deleteVersions(of name: String) async throws {
        switch deletion {
        case .earlierVersion: break
        case .baseAfterEdit: try await store([1], at: name + "/note")
        case .baseAfterReplacement: try await store([1], at: name + "/f")
        }
        for number in deletion == .earlierVersion ? [1] : [1, 2] {
            let target = "/catalog/\(name)/versions/\(number)?keep-for=none"
            try await api.perform(.delete, target, as: token)
        }
        let compactor = Compactor(
            api.daemon.peer.commits, reader: api.daemon.reader,
            budget: RepairBudget(bytesPerSecond: nil), interval: .seconds(1))
        let request = CompactionMachine.Request(purgesAll: true, isDryRun: false)
        try await compactor.start(request)
        try await compactor.runJob(request)
    }

    private func store(_ bytes: [UInt8], at path: String) async throws {
        let reply = try await api.send(
            .put, "/add/\(path)?\(Self.options)", as: token, headers: [:], bytes: bytes)
        try #require(reply.status == 200, "\(reply.text)")
    }

    /// - Returns: What the pipe has, and the path of the content in the new version.
    private func makeInput() async throws -> (bytes: [UInt8], storedPath: String) {
        if command == .add { return (content, "") }
        if command == .put { return (content, "/f") }
        try await store(content, at: "set/f")
        let file = try await api.send(.get, "/ipfs/set/f?format=tar")
        let tree = try await api.send(.get, "/ipfs/set?format=car")
        try await api.perform(.delete, "/catalog/set?keep-for=none", as: token)
        // A tar begins with the name of its first member.
        let member = String(decoding: file.body.prefix { $0 != 0 }, as: UTF8.self)
        return command == .addTar ? (file.body, "/" + member) : (tree.body, "/f")
    }

    /// - Returns: The number of the new version.
    private func upload(_ path: String, to name: String, at address: String) async throws -> Int {
        var configuration = try ServiceConfiguration(address: address)
        configuration.token = InProcessAPI.token(token)
        var input = AddInput(source: .stream(StreamInput(RawPath(argument: path)), name: nil))
        if command == .addTar { input.archive = ArchiveOptions(.tar) }
        return try await ServiceClient.withClient([configuration]) { client in
            var context = try UploadContext(client, retryDuration: nil) { _ in }
            if isStreamed { context.streamThreshold = 0 }
            let version =
                switch command {
                case .add, .addTar: try await add(input, to: name, in: context)
                case .put: try await put(input, to: name + "/f", "", in: context)
                case .putCAR: try await put(input, to: name, "format=car", in: context)
                }
            return try #require(version)
        }
    }

    private func add(_ input: AddInput, to name: String, in context: UploadContext) async throws
        -> Int?
    {
        let format = command == .addTar ? "&format=tar" : ""
        let items = try QueryString.parse("name=\(name)&replace=true" + format)
        let requested = try AddParameters(parsing: items, now: WallTime(seconds: 0))
        let parameters = try await context.targetDataset(of: requested.pin)
            .completing(requested, hasProfile: false)
        return try await SourceUpload(input, parameters, identity: [], in: context).run().dataset?
            .version
    }

    private func put(_ input: AddInput, to path: String, _ query: String, in context: UploadContext)
        async throws -> Int?
    {
        let put = try await DatasetPut(
            input, to: path, draft: nil, options: QueryString.parse(query),
            defaultProfile: .unixfsV1_2025, identity: [], in: context)
        return try await put.run().edit.version
    }

    private func expectContent(at path: String, of name: String, version: Int) async throws {
        // The version must not depend on what the upload has held.
        for other in try await api.versionNumbers(of: name) where other != version {
            let target = "/catalog/\(name)/versions/\(other)?keep-for=none"
            try await api.perform(.delete, target, as: token)
        }
        let reply = try await api.send(.get, "/ipfs/\(name)\(path)")
        let isEqual = reply.body == content
        #expect(isEqual, "\(name) has status \(reply.status)")
        #expect(try await api.send(.get, "/uploads").body.isEmpty, "\(name)")
        #expect(try await api.daemon.peer.driver.read { $0.checkInvariants() } == [], "\(name)")
    }
}

/// Numbers the requests of one upload.
private final class Requests: Sendable {
    private let counter = Atomic(0)

    var count: Int { counter.load(ordering: .relaxed) }

    /// `nil` for the renewal of a lease, which has no fixed place among the others.
    func number(of request: Request) -> Int? {
        guard !request.headers.contains(where: { $0.name.canonicalName == "upload-renew" }) else {
            return nil
        }
        return counter.add(1, ordering: .relaxed).oldValue
    }
}
