import PeerRuntime
import Pinset
import Testing

@testable import IngestServer
@testable import ingestd

struct DiskNamingTests {
    @Test func aRefusalNamesADiskAndNotItsID() async throws {
        try await InProcessAPI.run(diskCount: 1) { api in
            try await api.addTree(["f": "text"])
            let driver = api.daemon.peer.driver
            let disk = try #require(try await driver.read { $0.holders.first { !$0.isMember } })
            let refusal = Refusal.noSpaceToExtend(disk.peer, neededByteCount: 2, freeByteCount: 1)
            let problem = await Problem(CommandRefused(refusal: refusal)).namingDisks(in: driver)
            #expect(problem.message.hasPrefix("disk \(disk.name) has"))
        }
    }
}
