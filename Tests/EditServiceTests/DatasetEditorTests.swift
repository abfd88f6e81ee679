import ClusterCore
import DatasetEditing
import EditService
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import Testing

/// Two editors of one peer share no lock, so they compete as those of two peers do.
@Suite(.serialized) struct DatasetEditorTests {
    private static func destination(on peer: StandalonePeer) throws -> EditDestination {
        var destination = try peer.destination(draft: nil)
        destination.options.request?.cidOptions = "profile=unixfs-v1-2025"
        destination.intent = AddIntent(
            isAdmin: true, setsReplicationMin: false, setsReplicationMax: false)
        return destination
    }

    /// Puts a file through a new editor, with a payload that is an upload.
    @discardableResult
    private static func put(
        _ name: String, in destination: EditDestination, on peer: StandalonePeer
    )
        async throws -> EditDocument
    {
        let editor = DatasetEditor(
            peer: peer.peer.commits, reader: peer.reader, drafts: peer.drafts)
        let bytes = Array(name.utf8)
        let cid = try BlockHasher(.sha2_256).cid(version: .v1, codec: .raw, bytes)
        let writer = LayerBuilder(destination.plan(), peer: peer.peer.commits, reader: peer.reader)
        try await writer.open()
        return try await writer.ending {
            try await writer.append(cid, bytes)
            return try await editor.put(
                cid, totals: nil, from: writer.payload(root: cid), at: EditPath(parsing: name),
                in: destination
            ).document
        }
    }

    @Test func aDraftSurvivesAVersionWithOtherCIDOptions() async throws {
        try await StandalonePeer.run { peer in
            var (drafted, direct) = (try Self.destination(on: peer), try Self.destination(on: peer))
            let other = direct.options.request?.cidOptions.map { $0 + "&chunker=size-1024" }
            drafted.options.request?.draft = "d"
            direct.options.request?.cidOptions = other
            try await Self.put("a", in: drafted, on: peer)
            try await Self.put("b", in: direct, on: peer)
            let editor = DatasetEditor(
                peer: peer.peer.commits, reader: peer.reader, drafts: peer.drafts)
            try await Self.put("c", in: drafted, on: peer)
            let document = try await editor.commit(drafted).document
            let state = try await peer.state()
            let version = state.claims(on: try CID(#require(document.root))).first
            #expect(version?.version?.cidOptions == other && state.allDrafts.isEmpty)
            #expect(document.added == 2 && document.version == 2)
        }
    }

    @Test func competingEditsAllSucceed() async throws {
        try await StandalonePeer.run { peer in
            let destination = try Self.destination(on: peer)
            let documents = try await withThrowingTaskGroup(of: EditDocument.self) { group in
                for number in 0..<6 {
                    group.addTask { try await Self.put("f\(number)", in: destination, on: peer) }
                }
                return try await group.reduce(into: []) { $0.append($1) }
            }
            #expect(documents.compactMap(\.version).sorted() == Array(1...6))
            let root = try CID(#require(documents.first { $0.version == 6 }?.root))
            let state = try await peer.state()
            #expect(state.root(root)?.fileCount == 6 && state.openUploadCount == 0)
        }
    }

    @Test func onlyOneOfTheEditsWithTheSameConditionSucceeds() async throws {
        try await StandalonePeer.run { peer in
            var conditional = try Self.destination(on: peer)
            conditional.options.request?.expectedVersion = 0
            let refusals = try await withThrowingTaskGroup(of: Refusal?.self) { group in
                for number in 0..<3 {
                    group.addTask { [conditional] in
                        do {
                            try await Self.put("f\(number)", in: conditional, on: peer)
                            return nil
                        } catch let refused as CommandRefused {
                            return refused.refusal
                        }
                    }
                }
                return try await group.reduce(into: [Refusal?]()) { $0.append($1) }
            }
            let conflict = Refusal.catalog(
                .versionConflict(dataset: "data", expected: 0, newest: 1))
            #expect(refusals.compactMap(\.self) == [conflict, conflict])
        }
    }

    @Test func anEditOfManyUnmergedLayersIsDelayedOnce() async throws {
        try await StandalonePeer.run { peer in
            var destination = try Self.destination(on: peer)
            let editor = DatasetEditor(
                peer: peer.peer.commits, reader: peer.reader, drafts: peer.drafts)
            // Too many blocks for a flat layout, in directories that an edit does not rewrite.
            let blocks = try (0..<1100).map { number in
                let bytes = Array(String(repeating: "\(number) ", count: 100).utf8)
                let cid = try BlockHasher(.sha2_256).cid(version: .v1, codec: .raw, bytes)
                return Block(cid: cid, bytes: bytes)
            }
            let changes = try blocks.enumerated().map { number, block in
                let entry = TreeEntry(cid: block.cid, block: block.bytes)
                return PathChange(try EditPath(parsing: "base/\(number)"), .put(entry))
            }
            destination.options.request?.draft = "work"
            try await peer.drafts.writer.write(
                DraftRequest(.list(changes), payload: .blocks(blocks)), to: destination)
            _ = try await editor.commit(destination)
            destination.options.request?.draft = nil
            for number in 0..<33 { try await Self.put("f\(number)", in: destination, on: peer) }

            let state = try await peer.state()
            var machine = EditMachine(options: destination.options, seed: 1)
            let steps = [try machine.next(in: state), try machine.next(in: state)]
            guard case .wait(let delay) = steps[0], case .attempt(let attempt) = steps[1] else {
                Issue.record("expected a delay and then an attempt")
                return
            }
            #expect(delay == .milliseconds(30) && attempt.base?.layout.layers.count == 67)
        }
    }
}
