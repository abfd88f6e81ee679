import AsyncSupport
import NIOCore
import Synchronization
import Testing

@testable import PeerTransport

@Suite(.timeLimit(.minutes(10))) struct HostAddressesTests {
    private struct Unknown: Error {}

    /// Responds to each lookup as the test has said. Timeouts elapse only while it hangs.
    private final class NameServer: Sendable {
        enum Behaviour: Equatable {
            case responds([String])
            case fails
            case hangs
        }

        let behaviour = Mutex(Behaviour.responds(["127.0.0.1"]))
        /// The timeouts that have elapsed.
        let waits = Mutex<[Duration]>([])
        /// Yields the host of each lookup once its behaviour is decided.
        let lookups = AsyncStream.makeStream(of: String.self)
        let lateResponse = OneShot<[String], Never>()

        func makeHosts() -> HostAddresses { HostAddresses(lookUp: lookUp, sleep: sleep) }

        @Sendable private func lookUp(_ host: String) async throws -> [SocketAddress] {
            let current = behaviour.withLock { $0 }
            lookups.continuation.yield(host)
            let addresses =
                switch current {
                case .responds(let addresses): addresses
                case .fails: throw Unknown()
                case .hangs: await lateResponse.value()
                }
            return try addresses.map { try SocketAddress(ipAddress: $0, port: 0) }
        }

        @Sendable private func sleep(_ duration: Duration) async throws {
            guard behaviour.withLock({ $0 }) == .hangs else {
                return try await OneShot<Void, CancellationError>().value(ifCancelled: .init())
            }
            waits.withLock { $0.append(duration) }
        }
    }

    private let server = NameServer()
    private let hosts: HostAddresses

    init() { hosts = server.makeHosts() }

    private func resolve(_ host: String = "one.test") async throws -> [String?] {
        try await hosts.addresses(of: host, timeout: .seconds(9)).map(\.ipAddress)
    }

    @Test func aChangedAddressAppliesImmediately() async throws {
        #expect(try await resolve() == ["127.0.0.1"])
        server.behaviour.withLock { $0 = .responds(["127.0.0.2"]) }
        #expect(try await resolve() == ["127.0.0.2"])
    }

    @Test func onlyOneCallerWaitsBrieflyForASlowNameServer() async throws {
        _ = try await resolve()
        server.behaviour.withLock { $0 = .hangs }
        for _ in 1...3 { #expect(try await resolve() == ["127.0.0.1"]) }
        #expect(server.waits.withLock { $0 } == [HostAddresses.refreshTimeout])
        server.lateResponse.resolve(.success([]))
    }

    @Test func aLookupThatOutlastsItsCallerServesTheNextOne() async throws {
        server.behaviour.withLock { $0 = .hangs }
        let error = await #expect(throws: HostLookupError.self) { try await resolve() }
        #expect(error?.description == "the DNS lookup of one.test timed out")
        #expect(server.waits.withLock { $0 } == [.seconds(9)])
        _ = await server.lookups.stream.first { _ in true }
        server.behaviour.withLock { $0 = .fails }
        server.lateResponse.resolve(.success(["127.0.0.3"]))
        #expect(try await resolve() == ["127.0.0.3"])
    }

    @Test func aRefreshLearnsAnAddressBeforeAnyCallNeedsIt() async throws {
        hosts.refresh("one.test")
        _ = await server.lookups.stream.first { _ in true }
        server.behaviour.withLock { $0 = .fails }
        #expect(try await resolve() == ["127.0.0.1"])
    }

    @Test func aFailureNamesDNSAndDoesNotAffectIPAddresses() async throws {
        server.behaviour.withLock { $0 = .fails }
        let error = await #expect(throws: HostLookupError.self) { try await resolve() }
        #expect(error?.description == "the DNS lookup of one.test failed: Unknown()")
        #expect(try await resolve("::1") == ["::1"])
    }

    /// The peer listens on the second address only.
    @Test(arguments: [false, true])
    func aPeerIsReachedAtItsLastAddressesWithoutDNS(hangs: Bool) async throws {
        let peer = try await ScriptedPeer()
        let destination = try #require(
            PeerConnectionPool.Destination(
                peer.destination.peer, at: "one.test:\(peer.destination.port)"))
        let call = PeerCall(.PUT, "/echo", timeout: .seconds(600), responseByteLimit: 1)
        let phases: [NameServer.Behaviour] = [
            .responds(["::1", "127.0.0.1"]), hangs ? .hangs : .fails,
        ]
        for behaviour in phases {
            server.behaviour.withLock { $0 = behaviour }
            let pool = try peer.makePool(hosts: hosts)
            #expect(try await pool.perform(call, at: destination).status == 200)
        }
        #expect(peer.connectionCount == 2)
        server.lateResponse.resolve(.success([]))
    }
}
