import AsyncSupport
import ClusterCore
import DatasetEditing
import Importer
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import Testing

@testable import EditService

@Suite(.serialized) struct DraftWriterTests {
    private struct Exists: Error {}

    @Test func concurrentRequestsShareOneWriteAndOneShard() async throws {
        try await StandalonePeer.run { peer in
            let errors = try await peer.writeTogether((0..<32).map { try put("\($0)", "d/\($0)") })
            #expect(errors.allSatisfy { $0 == nil })
            #expect(try await peer.writes().map(\.changeCount) == [32])
            #expect(try await peer.state().shardCount == 1)
            for number in 0..<32 { #expect(try await peer.text(at: "d/\(number)") == "\(number)") }
        }
    }

    @Test(arguments: [1000, 1 << 60])
    func anUploadOpensWhetherOrNotItsFirstShardFits(byteCount: Int) async throws {
        try await StandalonePeer.run { peer in
            let id = UploadID.random()
            let command = Command.catalog(
                .openAndReserve(id, try peer.destination().options, byteCount: byteCount))
            #expect(try Command(decoding: command.encoded) == command)
            var state = try await peer.state()
            _ = state.apply(
                command, requestID: peer.peer.driver.makeRequestID(), logTime: state.logTime,
                logIndex: LogIndex(rawValue: state.appliedIndex.rawValue + 1))
            #expect(state.upload(id)?.isOpen == true && state.checkInvariants().isEmpty)
            #expect(state.reservation(id, number: 0)?.byteCount == (byteCount == 1000 ? 1000 : nil))
        }
    }

    @Test func anOpenUploadBecomesTheWriteUnlessItsChangesConflict() async throws {
        try await StandalonePeer.run { peer in
            func write(_ text: String, at path: String) async throws -> UploadID {
                let (file, destination) = (try StandalonePeer.file(text), try peer.destination())
                let layer = LayerBuilder(
                    destination.plan(), peer: peer.peer.commits, reader: peer.reader)
                try await layer.open()
                return try await layer.ending {
                    for block in file.blocks { try await layer.append(block.cid, block.bytes) }
                    try await peer.drafts.writer.write(
                        put(text, path).changes, completing: layer, to: destination)
                    return layer.id
                }
            }
            try await peer.write("0", at: "first")
            let id = try await write("1", at: "a")
            await #expect(throws: EditError.self) { try await write("2", at: "a/b") }
            let state = try await peer.state()
            #expect(try await peer.writes().dropFirst().map(\.layers) == [[id]])
            #expect(state.shardCount == 2 && state.busyUploads.isEmpty)
            #expect(peer.peer.storage.roots.contains(id))
            #expect(try await peer.text(at: "a") == "1")
        }
    }

    @Test func anAcknowledgedWriteHasARecord() async throws {
        try await StandalonePeer.run { peer in
            try await peer.write("one", at: "a")
            let layer = try #require(try await peer.writes().first?.layers.first)
            #expect(peer.peer.storage.roots.contains(layer))
        }
    }

    @Test func aRequestThatConflictsWithAnEarlierOneOfItsBatchFailsAlone() async throws {
        try await StandalonePeer.run { peer in
            let errors = try await peer.writeTogether([
                put("1", "a"), put("2", "a/b"), put("3", "c"),
            ])
            #expect(errors.map { $0 is EditError } == [false, true, false])
            #expect(try await peer.text(at: "a") == "1")
            #expect(try await peer.text(at: "c") == "3")
        }
    }

    @Test func onlyOneOfTwoExclusiveCreationsSucceeds() async throws {
        try await StandalonePeer.run { peer in
            let errors = try await peer.writeTogether([create("1", "a"), create("2", "a")])
            #expect(errors.map { $0 is Exists } == [false, true])
            #expect(try await peer.text(at: "a") == "1")
        }
    }

    @Test func aBatchWithoutAChangeLeavesNothing() async throws {
        try await StandalonePeer.run { peer in
            let errors = try await peer.writeTogether([StandalonePeer.request(removing: "a")])
            #expect(errors[0] is EditError)
            let state = try await peer.state()
            #expect(state.allDrafts.isEmpty && state.busyUploads.isEmpty)
        }
    }

    @Test func aCancelledRequestLeavesItsBatch() async throws {
        try await StandalonePeer.run { peer in
            let errors = try await peer.writeTogether([put("1", "a"), put("2", "b")]) {
                $0[0].cancel()
            }
            #expect(errors.map { $0 is CancellationError } == [true, false])
            #expect(try await peer.text(at: "a") == nil)
            #expect(try await peer.text(at: "b") == "2")
        }
    }

    @Test func aSealedPayloadIsAbsorbedAndAnAbortedOneFailsAlone() async throws {
        try await StandalonePeer.run { peer in
            var (kept, aborted) = (try put("1", "a"), try put("2", "b"))
            let layer = try await peer.seal(&kept)
            try await peer.seal(&aborted).abort(reason: "the client has left")
            let errors = try await peer.writeTogether([kept, aborted, put("3", "c")])
            await layer.completeAbsorbed()
            #expect(errors.map { $0 != nil } == [false, true, false])
            #expect(try await peer.writes().flatMap(\.layers).contains(layer.id))
            #expect(try await peer.text(at: "a") == "1")
            #expect(try await peer.state().busyUploads.isEmpty)
        }
    }

    @Test func aRequestThatExceedsTheQuotaFailsAlone() async throws {
        try await StandalonePeer.run { peer in
            var destination = try peer.destination()
            (destination.options.owner, destination.quotaByteCount) = ("alice", 200_000)
            let large = try put(String(repeating: "x", count: 500_000), "a")
            let errors = try await peer.writeTogether([large, put("2", "b")], to: destination)
            #expect(errors.map { $0 is CommitError } == [true, false])
        }
    }

    @Test func aConcurrentWriteCostsNoSecondUpload() async throws {
        try await StandalonePeer.run { peer in
            try await peer.write(put("1", "a"), racing: put("2", "b"))
            #expect(try await peer.writes().count == 2)
            #expect(try await peer.text(at: "a") == "1")
            // The upload that was written before the conflict is the one that committed.
            let last = try #require(try await peer.writes().last)
            let upload = try #require(try await peer.state().upload(last.id.stackID))
            let rival = try #require(try await peer.writes().first)
            #expect(Int(upload.openedIndex.rawValue) - rival.sequence < 4, "no other was aborted")
        }
    }

    @Test func aWriteThatTheLogWouldRefuseIsCheckedAgainInsteadOfProposed() async throws {
        try await StandalonePeer.run { peer in
            try await peer.write("1", at: "a")
            let state = try await peer.state()
            let position = state.draftPosition(of: "work", dataset: "data", owner: nil)
            let outdated = DraftPosition(version: 0, sequence: 0)
            let commit = DraftCommit(
                upload: .random(), run: .emptyInline, shardCount: 1, changeCount: 1, byteCount: 0)
            var machine = DraftWriteMachine(options: try peer.destination().options)
            let events: [DraftWriteMachine.Event] = [
                .start, .checked(.init(position: outdated, accepted: [0], run: nil)),
                .written(commit), .checked(.init(position: position, accepted: [0], run: nil)),
            ]
            let proposal = Command.catalog(.writeDraft(commit, after: position))
            #expect(
                try events.map { try machine.step($0, in: state) }
                    == [.check, .write, .check, .propose(proposal)])
        }
    }

    @Test func anExtendingWriteIsProposedDespiteAConcurrentOne() async throws {
        try await StandalonePeer.run { peer in
            try await peer.write("1", at: "a")
            let state = try await peer.state()
            let outdated = DraftPosition(version: 0, sequence: 1)
            var commit = DraftCommit(
                upload: .random(), run: .emptyInline, shardCount: 1, changeCount: 1, byteCount: 0)
            commit.extendsDraft = true
            var machine = DraftWriteMachine(options: try peer.destination().options)
            let events: [DraftWriteMachine.Event] = [
                .start, .checked(.init(position: outdated, accepted: [0], run: nil)),
                .written(commit),
            ]
            #expect(
                try events.map { try machine.step($0, in: state) }
                    == [.check, .write, .propose(.catalog(.writeDraft(commit, after: nil)))])
        }
    }

    @Test func aConcurrentWriteFailsARequestThatHadPassed() async throws {
        try await StandalonePeer.run { peer in
            await #expect(throws: Exists.self) {
                try await peer.write(create("1", "a"), racing: put("2", "a"))
            }
            let state = try await peer.state()
            #expect(try await peer.text(at: "a") == "2")
            #expect(state.busyUploads.isEmpty)
        }
    }

    @Test(arguments: [("other", false), ("d/7/file", true), ("d", true)])
    func aStreamIsCheckedAgainstAConcurrentWrite(path: String, conflicts: Bool) async throws {
        try await StandalonePeer.run { peer in
            let file = try StandalonePeer.file("1")
            let entry = PathChange.Action.put(TreeEntry(file.entry))
            let batch = ChangeBatch(
                try (0..<500).map { PathChange(try EditPath(parsing: "d/\($0)"), entry) })
            let stream = DraftRequest(.stream { batch.source }, payload: file.payload)
            do {
                try await peer.write(stream, racing: put("2", path))
                #expect(!conflicts)
            } catch EditError.typeConflict {
                #expect(conflicts)
            }
            #expect(try await peer.text(at: "d/499") == (conflicts ? nil : "1"))
        }
    }

    @Test func aDryRunCountsAndChangesNothing() async throws {
        try await StandalonePeer.run { peer in
            try await peer.write("1", at: "a")
            var request = try put("2", "a")
            request.countsEntries = true
            let result = try await peer.drafts.writer.check(request, in: peer.destination())
            #expect((result.addedCount, result.replacedCount) == (0, 1))
            #expect(try await peer.text(at: "a") == "1")
        }
    }

    @Test func theRecordOfABatchIsForgottenBeforeThoseOfClients() async throws {
        try await StandalonePeer.run { peer in
            var request = try put("1", "a")
            let layer = try await peer.seal(&request)
            try await peer.drafts.writer.write(request, to: peer.destination())
            await layer.completeAbsorbed()
            let batch = try #require(try await peer.writes().first?.id.stackID)
            var state = try await peer.state()
            _ = state.apply(
                .forgetEndedUploads(endedBefore: LogTime(millisecondsSinceEpoch: 0)),
                requestID: peer.peer.driver.makeRequestID(),
                logTime: LogTime(
                    millisecondsSinceEpoch: state.logTime.millisecondsSinceEpoch + 30_000),
                logIndex: LogIndex(rawValue: state.appliedIndex.rawValue + 1))
            #expect(state.upload(batch) == nil && state.upload(layer.id) != nil)
            #expect(state.checkInvariants().isEmpty)
        }
    }

    private func put(_ text: String, _ path: String) throws -> DraftRequest {
        try StandalonePeer.request(putting: text, at: path)
    }

    /// Fails if the path exists.
    private func create(_ text: String, _ path: String) throws -> DraftRequest {
        let (file, path) = (try StandalonePeer.file(text), try EditPath(parsing: path))
        let changes = DraftRequest.Changes.planned { view in
            guard try await view.entry(at: path) == nil else { throw Exists() }
            return [PathChange(path, .put(TreeEntry(file.entry)))]
        }
        return DraftRequest(changes, payload: file.payload)
    }
}

extension PinsetState {
    fileprivate var busyUploads: [UploadRecord] {
        allOpenUploads.filter { $0.options.role != .spare }
    }
}

extension StandalonePeer {
    /// Lets another writer succeed after the request has taken its first snapshot.
    fileprivate func write(_ request: DraftRequest, racing other: DraftRequest) async throws {
        let (destination, raced) = (try destination(), OneShot<Void, Never>())
        try await withRival { rival in
            var request = request
            request.condition = { _ in
                guard !raced.isDone else { return }
                raced.resolve(.success(()))
                try await rival.write(other, to: destination)
            }
            try await drafts.writer.write(request, to: destination)
        }
    }
}
