import DatasetIndex
import Logging
import Multiformats
import Pinset
import PosixIO
import ShardPlanner
import ShardReading

/// The shards of an earlier upload that another one continues with. The journal stores it, so a resume
/// uses the same shards.
struct InheritedSelection: Codable, Equatable, Sendable {
    /// The number of shards that one upload had written.
    struct Part: Codable, Equatable, Sendable {
        let upload: String
        let count: Int
    }

    let upload: String
    /// The length of `PinsetState.writtenShards` when they were selected.
    let count: Int
    /// Positions in that list that were unsealed, unavailable or corrupt.
    var excluded: [Int]
    /// Set for a group. Its streams grow independently, so that list can change in the middle.
    var parts: [Part]?

    /// The list as it was when the shards were selected, possibly followed by later shards.
    func writtenShards(in state: PinsetState) -> [CID?] {
        guard let parts else { return UploadID(upload).map(state.writtenShards(of:)) ?? [] }
        return parts.flatMap { part -> [CID?] in
            let own = UploadID(part.upload).map(state.ownShards(of:)) ?? []
            return (0..<part.count).map { $0 < own.count ? own[$0] : nil }
        }
    }
}

/// The usable sealed shards of an upload, its predecessors and its streams.
package struct InheritedShards: Sendable {
    /// Shards whose digest indexes are read concurrently.
    private static let readWidth = 32

    private(set) var selection: InheritedSelection
    private(set) var shards: [(position: Int, description: ShardDescription)] = []
    /// The shards whose dag-pb blocks are all leaves.
    let leafShards: Set<CID>
    /// The block bytes of the shards that are excluded only because their peers are down.
    package private(set) var offlineByteCount = 0

    /// Selects the shards that are usable now.
    init(of upload: UploadID, in state: PinsetState) {
        let (written, offline) = (state.writtenShards(of: upload), state.downPeers)
        let excluded = written.indices.filter { position in
            written[position].map { state.isReusable(shard: $0, offline: offline) } != true
        }
        var selection = InheritedSelection(
            upload: "\(upload)", count: written.count, excluded: excluded)
        if !state.streams(of: upload).isEmpty {
            selection.parts = state.writers(of: upload).map {
                InheritedSelection.Part(upload: "\($0)", count: state.ownShards(of: $0).count)
            }
        }
        self.init(selection, written, in: state)
        let failed = state.failedDisks
        for case let cid? in excluded.map({ written[$0] })
        where state.isReusable(shard: cid, offline: failed) {
            offlineByteCount += state.shard(cid)?.description.payloadByteCount ?? 0
        }
    }

    /// Repeats an earlier selection.
    ///
    /// - Throws: `BaseError.changed` if one of its shards cannot be read.
    init(_ selection: InheritedSelection, in state: PinsetState) throws {
        self.init(selection, selection.writtenShards(in: state), in: state)
        let offline = state.downPeers
        let isReadable = shards.allSatisfy {
            state.shard($0.description.cid).map { state.strength(of: $0, offline: offline) } ?? 0
                > 0
        }
        guard isReadable, shards.count == selection.count - selection.excluded.count else {
            throw BaseError.changed
        }
    }

    private init(_ selection: InheritedSelection, _ written: [CID?], in state: PinsetState) {
        self.selection = selection
        leafShards = UploadID(selection.upload).map(state.leafShards(of:)) ?? []
        let excluded = Set(selection.excluded)
        for (position, cid) in written.prefix(selection.count).enumerated()
        where !excluded.contains(position) {
            if let shard = cid.flatMap(state.shard) { shards.append((position, shard.description)) }
        }
    }

    /// Visits the sections of each shard in order, and excludes the shards that cannot be read.
    mutating func readSections(
        with reader: ShardReader, log: Logger,
        _ visit: (CID, ListedSections) async throws -> Void
    ) async throws {
        var rest = exchange(&shards, with: [])[...]
        while !rest.isEmpty {
            // A batch also bounds the memory of shards with many blocks.
            let batch = rest.prefix(Self.readWidth).prefix(reaching: 1 << 17) {
                $0.description.blockCount
            }
            rest = rest.dropFirst(batch.count)
            for (shard, result) in zip(batch, await Self.read(batch.map(\.description.cid), reader))
            {
                try Task.checkCancellation()
                switch result {
                case .success(let sections):
                    try await visit(shard.description.cid, sections)
                    shards.append(shard)
                case .failure(let error as IOError):
                    // The scratch space has failed, which says nothing about the shard.
                    throw error
                case .failure(let error):
                    log.warning(
                        "cannot read a shard of the upload that is continued",
                        metadata: ["shard": "\(shard.description.cid)", "error": "\(error)"])
                    selection.excluded.append(shard.position)
                }
            }
        }
    }

    private static func read(_ cids: [CID], _ reader: ShardReader) async
        -> [Result<ListedSections, any Error>]
    {
        await withTaskGroup(of: (Int, Result<ListedSections, any Error>).self) { group in
            for (number, cid) in cids.enumerated() {
                group.addTask {
                    do {
                        let sections = try await reader.sections(of: cid)
                        return (number, .success(sections))
                    } catch {
                        return (number, .failure(error))
                    }
                }
            }
            return await group.reduce(into: []) { $0.append($1) }.sorted { $0.0 < $1.0 }.map(\.1)
        }
    }
}
