import IngestAPI
import Pinset
import Testing

@testable import IngestServer
@testable import ingestd

struct PolicyAuditTests {
    @Test func everySettingOfAPolicyIsNamedInItsEntry() async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("1", to: "d")
            let peer = api.daemon.peer.id
            let changes = [
                "redundancy": ("replication-min=1&replication-max=2", "redundancy"),
                "allocations": ("user-allocations=\(peer)", "allocations"),
                "shardLimitByteCount": ("shard-size=4194304", "shard_size"),
                "metadata": ("meta-a=b", "metadata"),
                "retention": ("keep-last=3", "keep_last"),
                "undoWindow": ("keep-for=1h", "keep_for"),
                "autoCommitDelay": ("auto-commit=1h", "auto_commit"),
                "compresses": ("compress=false", "compress"),
                "lockDuration": ("lock-for=1h", "lock_for"),
            ]
            for field in Mirror(reflecting: DatasetPolicy()).children.compactMap(\.label) {
                let (query, key) = try #require(changes[field], "add a change of \(field)")
                try await api.perform(.post, "/catalog/d?" + query)
                let entry = try await api.audit("dataset=d").last { $0.action == "dataset.set" }
                #expect(entry?.details[key] != nil, "\(field)")
            }
        }
    }
}
