import AsyncSupport
import ClusterCore
import DatasetEditing
import Importer
import NIOCore
import PeerRuntime
import Pinset
import ShardPlanner
import Spill
import Testing

@testable import EditService

/// Writes and reads drafts whose files have one block.
extension StandalonePeer {
    static func file(_ text: String) throws -> SmallFile {
        try Array(text.utf8).withUnsafeBytes {
            try SmallFile(
                $0, options: ImportOptions(profile: .unixfsV1_2025), scratch: MemoryScratch())
        }
    }

    static func request(putting text: String, at path: String) throws -> DraftRequest {
        let file = try file(text)
        let change = PathChange(try EditPath(parsing: path), .put(TreeEntry(file.entry)))
        return DraftRequest(.list([change]), payload: file.payload)
    }

    static func request(removing path: String) throws -> DraftRequest {
        DraftRequest(.list([PathChange(try EditPath(parsing: path), .remove)]))
    }

    func write(_ text: String, at path: String, in draft: String = "work") async throws {
        try await drafts.writer.write(
            Self.request(putting: text, at: path), to: destination(draft: draft))
    }

    /// Moves the payload of a request to a sealed upload.
    func seal(_ request: inout DraftRequest) async throws -> LayerBuilder {
        guard case .blocks(let blocks) = request.payload else {
            preconditionFailure("already sealed")
        }
        let layer = LayerBuilder(try destination().plan(), peer: peer.commits, reader: reader)
        try await layer.open()
        for block in blocks { try await layer.append(block.cid, block.bytes) }
        request.payload = .upload(try await layer.seal(root: blocks[0].cid))
        return layer
    }

    func text(at path: String, in draft: String = "work") async throws -> String? {
        try await drafts.reader.read(Self.address(draft), linearizable: true) {
            try await $0.text(at: path)
        }
    }

    static func address(_ draft: String = "work") -> DraftAddress {
        DraftAddress(dataset: "data", owner: nil, name: draft)
    }

    func writes(in draft: String = "work") async throws -> [DraftWrite] {
        try await state().allDrafts.first { $0.id.name == draft }?.writes ?? []
    }

    /// Starts the requests in order while the writer is held up, so that they form one batch.
    ///
    /// - Parameter beforeBatch: Receives their tasks while they wait.
    func writeTogether(
        _ requests: [DraftRequest], to given: EditDestination? = nil,
        beforeBatch: ([Task<DraftWriteResult, any Error>]) -> Void = { _ in }
    ) async throws -> [(any Error)?] {
        let (writer, destination) = (drafts.writer, try given ?? destination())
        let (entered, gate) = (OneShot<Void, Never>(), OneShot<Void, Never>())
        let obstacle = DraftRequest(
            .planned { _ in
                entered.resolve(.success(()))
                await gate.value()
                return []
            })
        async let held = writer.write(obstacle, to: destination)
        await entered.value()
        // Unstructured, so that a test can cancel one of them.
        var tasks: [Task<DraftWriteResult, any Error>] = []
        for request in requests {
            tasks.append(Task { try await writer.write(request, to: destination) })
            while writer.monitor.status.backlog < tasks.count { await Task.yield() }
        }
        beforeBatch(tasks)
        gate.resolve(.success(()))
        _ = try await held
        var errors: [(any Error)?] = []
        for task in tasks {
            if case .failure(let error) = await task.result {
                errors.append(error)
            } else {
                errors.append(nil)
            }
        }
        return errors
    }

    /// Runs `body` with a second writer, which stands for another peer.
    func withRival(_ body: (DraftWriter) async throws -> Void) async throws {
        let rival = DraftServices(peer.commits, reader: reader).writer
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await rival.run() }
            defer { group.cancelAll() }
            try await body(rival)
        }
    }

    /// Runs the merges that are due, or that an idle draft would get.
    func mergeDrafts(whenIdle: Bool = false) async throws {
        let now = whenIdle ? LogTime(millisecondsSinceEpoch: .max) : LogTime.wallClock()
        while case let state = try await state(),
            let merge = DraftMerge.due(in: state.allDrafts, of: state, at: now).first
        {
            try #require(try await DraftMergeJob(merge, reader: drafts.reader).run())
        }
    }
}

extension DraftSnapshot {
    func text(at path: String) async throws -> String? {
        guard let file = try await view.entry(at: EditPath(parsing: path))?.entry else {
            return nil
        }
        return String(buffer: try await content.block(file.cid))
    }
}
