import ClusterCore
import Hummingbird
import Importer
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import ShardReading

/// Reports where the files of a root are stored, and which of them are unavailable.
struct FilePlacementRoutes: Sendable {
    /// The file or subtree that a request names.
    private struct Subject {
        let survey: FileSurvey
        let path: TreePath
        let cid: CID
    }

    let reader: BlockReader
    let driver: any ReplicatedState

    var routes: [Route] {
        [
            Route(.get, "/pins/{root}/placement", scopes: [.read], traits: .needsVisibleRoot) {
                try await placement($0)
            },
            Route(.get, "/pins/{root}/unavailable", scopes: [.read], traits: .needsVisibleRoot) {
                try await unavailable($0)
            },
        ]
    }

    private func placement(_ call: APICall) async throws -> Response {
        let subject = try await subject(of: call, accepting: ["path", "owner"])
        let placement = try await subject.survey.placement(of: subject.cid)
        let shards = placement.shares.map { share in
            var shard = FilePlacement.Shard(
                number: share.number, cid: share.shard.description, blocks: share.blockCount,
                bytes: UInt64(share.byteCount),
                peers: share.peers.map(\.description), available: share.isAvailable)
            if !share.disks.isEmpty { shard.disks = share.disks.map(\.description) }
            return shard
        }
        return try .json(
            FilePlacement(
                root: call.argument, path: String(decoding: subject.path.bytes, as: UTF8.self),
                cid: subject.cid.description, type: placement.kind.rawValue,
                files: placement.fileCount,
                complete: placement.isComplete, shards: shards))
    }

    private func unavailable(_ call: APICall) async throws -> Response {
        let subject = try await subject(of: call, accepting: ["path", "owner", "without", "lost"])
        let without = try await UnavailableFiles.failedPeers(in: call, driver)
        return try UnavailableFiles.response(to: call) {
            try await subject.survey.forEachUnavailable(
                below: subject.cid, at: subject.path, without: without, reporting: $0)
        }
    }

    private func subject(of call: APICall, accepting parameters: [String]) async throws -> Subject {
        let (root, query) = (try call.cid(), try call.query())
        try UnavailableFiles.check(query, accepting: parameters)
        let shown = try await driver.read { $0.root(root, as: call.claim, seenBy: call.token) }
        guard let pin = shown else {
            throw Problem(.pinNotFound, "\(root) is not pinned")
        }
        let text = query.last { $0.name == "path" }?.value ?? ""
        let names = text.utf8.split(separator: UInt8(ascii: "/")).map { Array($0) }
        let dataset = try await reader.confined(to: call.token).open(root)
        let cid = try await dataset.resolve(names, below: root).terminal
        return Subject(survey: FileSurvey(pin, reader: reader), path: TreePath(names), cid: cid)
    }
}
