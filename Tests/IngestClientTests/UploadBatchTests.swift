import IngestAPI
import Testing

@testable import IngestClient

struct UploadBatchTests {
    private func conditions(of batch: UploadBatch) -> [Int?] {
        var common = AddParameters()
        common.pin.version.expectedVersion = 4
        return (0..<2).map { batch.parameters(common, ofUpload: $0).pin.version.expectedVersion }
    }

    private func version(_ number: Int, batch: String) -> CatalogVersion {
        var version = CatalogVersion(
            version: number,
            pin: DatasetDocument(
                root: "", name: "survey", created: .zero,
                redundancy: RedundancyDocument(erasure: "2+1"), health: "healthy",
                shards: .init(total: 1, unavailable: 0, underReplicated: 0, overReplicated: 0)))
        version.batch = batch
        return version
    }

    @Test func onlyTheFirstUploadHasTheCondition() {
        #expect(conditions(of: UploadBatch(id: nil, after: nil)) == [4, nil])
    }

    @Test func aResumedBatchDoesNotConflictWithItsOwnVersions() {
        #expect(conditions(of: UploadBatch(id: "a", after: version(5, batch: "a"))) == [5, nil])
    }

    @Test func aResumedBatchConflictsWithTheVersionOfAnotherAdd() {
        #expect(conditions(of: UploadBatch(id: "a", after: version(6, batch: "b"))) == [4, nil])
    }
}
