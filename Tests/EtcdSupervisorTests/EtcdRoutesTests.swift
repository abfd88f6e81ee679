import EtcdClient
import Synchronization
import Testing

@testable import LogTestSupport

@Suite(.timeLimit(.minutes(10))) struct EtcdRoutesTests {
    private struct NameServerDown: Error {}

    private let anyKey = EtcdRange(.one([1]))
    /// Listens on 127.0.0.1 only.
    private let server: CannedServer

    init() async throws {
        server = try await CannedServer { _ in .success(#"{"header": {"revision": "7"}}"#) }
    }

    private func makeClient(resolver: @escaping EtcdRoutes.Resolver) -> EtcdClient {
        EtcdClient(
            endpoints: [server.url.replacing("127.0.0.1", with: "etcd.test")], resolver: resolver)
    }

    @Test func aNameIsResolvedOnlyUntilOneOfItsAddressesResponds() async throws {
        let hosts = Mutex<[String]>([])
        let client = makeClient { host, _ in
            hosts.withLock { $0.append(host) }
            return ["::1", "127.0.0.1"]
        }
        for _ in 1...3 { #expect(try await client.range(anyKey).revision == 7) }
        #expect(hosts.withLock { $0 } == ["etcd.test"])
    }

    @Test func aMemberIsFoundAtItsNewAddress() async throws {
        let address = Mutex("::1")
        let client = makeClient { _, _ in [address.withLock { $0 }] }
        await #expect(throws: EtcdError.self) { try await client.range(anyKey) }
        address.withLock { $0 = "127.0.0.1" }
        #expect(try await client.range(anyKey).revision == 7)
    }

    @Test func aRequestWhoseLookupFailsWasCertainlyNotDone() async throws {
        let client = makeClient { _, _ in throw NameServerDown() }
        let error = await #expect(throws: EtcdError.self) { try await client.range(anyKey) }
        #expect(error?.mayBeDone == false)
        #expect(error?.cause.contains("NameServerDown") == true)
    }
}
