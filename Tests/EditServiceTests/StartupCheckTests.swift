import PeerRuntime
import PosixIO
import ShardPlanner
import ShardStorage
import Testing

@testable import ClusterCore

struct StartupCheckTests {
    @Test func aPeerWithDisksRefusesAStateThatKnowsNoneOfItsRecords() async throws {
        try await StandalonePeer.run { host in
            let (storage, directory) = (host.peer.storage, host.directory + "/other")
            try FileSystem.makeDirectory(directory)
            let empty = try RootRecords(dataDirectory: directory, workers: storage.workers)
            try FileSystem.saveFile(empty.path(of: .random()), [])
            let roots = try RootRecords(dataDirectory: directory, workers: storage.workers)
            func check(roots: RootRecords, hasDisks: Bool) async throws {
                try await StartupCheck(
                    id: PeerIdentity().peer, driver: host.peer.driver, store: storage.store,
                    roots: roots, journals: storage.journals, workers: storage.workers,
                    log: host.peer.log, isAlone: false, hasDisks: hasDisks
                ).checkState()
            }
            try await check(roots: roots, hasDisks: false)
            try await check(roots: empty, hasDisks: true)
            await #expect(throws: StateMismatch.self) {
                try await check(roots: roots, hasDisks: true)
            }
        }
    }
}
