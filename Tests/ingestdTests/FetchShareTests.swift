import IngestAPI
import Multiformats
import Testing
import UploadService

@testable import IPFSServer

@Suite(.serialized, .timeLimit(.minutes(10))) struct FetchShareTests {
    @Test func theStalledFetchesOfOneTokenDoNotBlockAnother() async throws {
        let available = try MockGateway.cid(ofLeaf: "available")
        let gateway = MockGateway { $0.cid == available ? nil : .stall }
        _ = try gateway.addLeaf("available")
        try await InProcessAPI.run(fetchingFrom: gateway) { api in
            let (busy, other) = (try await Team(api), try await Team(api))
            for number in 0..<17 {
                let cid = try MockGateway.cid(ofLeaf: "absent \(number)")
                #expect(try await busy.send(.post, "/pins/\(cid)?fetch=true").status == 202)
            }
            #expect(try await other.send(.post, "/pins/\(available)?fetch=true").status == 202)
            let job = try #require(try await api.fetcher.latestJob(for: available))
            #expect(try await api.fetcher.wait(for: job.id).state == .pinned)
            #expect(try await api.fetcher.jobs().count { $0.state == .queued } >= 5)
        }
    }
}
