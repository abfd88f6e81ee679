import IngestAPI
import Testing

@testable import ShardReading
@testable import ingestd

/// Bounds the index lookups and downloads of moves and copies.
struct IndexCostTests {
    private static let profile = "profile=unixfs-v1-2025"

    @Test func aMoveInADraftDownloadsTheIndexOnce() async throws {
        try await InProcessAPI.run { api in
            try await api.put(Self.files(1500), "name=d&target=/&\(Self.profile)")
            let cost = try await api.indexCost(of: "/edits/move?name=d&draft=w&from=many&to=moved")
            #expect(cost.downloadCount == 1)
        }
    }

    @Test func aCopyOfAShardedDirectoryLooksUpEachBlockOncePerWalk() async throws {
        try await InProcessAPI.run { api in
            let fileCount = 12_000
            try await api.put(Self.files(fileCount), "name=d&target=/&\(Self.profile)")
            let cost = try await api.indexCost(of: "/edits/copy?name=copy&from=d/many&to=many")
            // The payload and the new version each walk the files and the directory's nodes.
            let blockLimit = fileCount + fileCount / 4
            #expect(cost.lookupCount < 2 * blockLimit)
        }
    }

    private static func files(_ count: Int) -> [String: String] {
        Dictionary(
            uniqueKeysWithValues: (0..<count).map { ("many/\($0)", "content of file \($0)") })
    }
}

extension InProcessAPI {
    fileprivate func indexCost(of target: String) async throws -> (
        lookupCount: Int, downloadCount: Int
    ) {
        let indexes = daemon.reader.indexes
        indexes.lookupCount.store(0, ordering: .relaxed)
        indexes.downloadCount.store(0, ordering: .relaxed)
        try await edit(target)
        return (
            indexes.lookupCount.load(ordering: .relaxed),
            indexes.downloadCount.load(ordering: .relaxed)
        )
    }
}
