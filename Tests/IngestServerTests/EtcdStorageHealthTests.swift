import IngestAPI
import Multiformats
import Testing

@testable import IngestServer

struct EtcdStorageHealthTests {
    private func assess(_ change: (inout HealthObservations) -> Void) throws -> HealthReport {
        let id = try PeerID(publicKey: Array(repeating: 1, count: 32))
        var observed = HealthObservations(observer: id, members: [])
        change(&observed)
        return HealthModel(observed).report
    }

    @Test(arguments: [(true, "cluster.etcd-quota"), (false, "etcdctl alarm disarm")])
    func aFullEtcdMakesTheClusterUnavailable(isManaged: Bool, remedy: String) throws {
        let report = try assess {
            $0.etcdStorage.isFull = true
            $0.etcdStorage.isManaged = isManaged
        }
        #expect(report.health == "unavailable")
        #expect(report.issues.map(\.code) == ["etcd_full"])
        #expect(report.issues.first?.remedy.contains(remedy) == true)
    }

    @Test func aSharedEtcdGetsANote() throws {
        let report = try assess { $0.etcdStorage.isCompactionSuspended = true }
        #expect(report.health == "healthy")
        #expect(report.notes.contains { $0.contains("other applications") })
        #expect(try !assess { _ in }.notes.contains { $0.contains("other applications") })
    }

    @Test func aRefusedCompactionDegradesTheCluster() throws {
        let report = try assess { $0.etcdStorage.compactionRefusal = "permission denied" }
        #expect(report.health == "degraded")
        #expect(report.issues.map(\.code) == ["etcd_compaction_refused"])
        #expect(report.issues.first?.message.contains("permission denied") == true)
    }
}
