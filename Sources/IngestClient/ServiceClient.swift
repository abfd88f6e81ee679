import AsyncHTTPClient
import IngestAPI
import NIOCore
import NIOHTTP1

/// Calls the HTTP API of one ingestd, or of whichever of a cluster's addresses works.
///
/// Whoever makes a client calls `shutDown()` when done with it.
package final class ServiceClient: Sendable {
    /// JSON answers longer than this are refused; lists come in pages far below it.
    private static let answerByteCountLimit = 256 << 20

    private let selector: EndpointSelector

    /// - Parameter configurations: One for each address.
    package init(_ configurations: [ServiceConfiguration]) throws(ClientError) {
        // An endpoint must be shut down, so none is made before all are known to be valid.
        for configuration in configurations {
            try configuration.checkProtectsToken()
            _ = try configuration.tlsConfiguration()
        }
        var configurations = configurations
        let addresses = configurations.map(\.baseURL)
        for (index, own) in addresses.enumerated() {
            configurations[index].alternatives = addresses.filter { $0 != own }
        }
        selector = EndpointSelector(try configurations.map(ServiceEndpoint.init))
    }

    private init(selector: EndpointSelector) { self.selector = selector }

    /// A client on the same connections that uses another address for as long as that works. It
    /// must not be shut down.
    ///
    /// - Parameter number: Selects the address, modulo their number.
    package func preferringAddress(_ number: Int) -> ServiceClient {
        ServiceClient(selector: EndpointSelector(sharing: selector, startingAt: number))
    }

    /// Closes all connections.
    package func shutDown() async {
        for endpoint in selector.endpoints { await endpoint.shutDown() }
    }

    /// The bytes of all requests that wait for room in a socket.
    var backlogByteCount: Int {
        get async {
            var total = 0
            for endpoint in selector.endpoints { total += await endpoint.backlog.byteCount }
            return total
        }
    }

    /// See `SendBacklog.fillsShortLink`.
    var fillsShortLink: Bool {
        get async {
            for endpoint in selector.endpoints where await endpoint.backlog.fillsShortLink {
                return true
            }
            return false
        }
    }

    /// The address in use, for messages.
    package var address: String { selector.current.address }

    /// All addresses, separated by commas. It does not change when the client moves to another one.
    package var addressList: String { selector.endpoints.map(\.address).joined(separator: ",") }

    package var addressCount: Int { selector.endpoints.count }

    package var hasSeveralAddresses: Bool { selector.endpoints.count > 1 }

    /// Without one, all data has the same owner.
    package var hasToken: Bool { selector.current.configuration.token != nil }

    /// The connections to every address, beginning with the one in use.
    var endpointsFromCurrent: [ServiceEndpoint] {
        let current = selector.current
        return [current] + selector.endpoints.filter { $0 !== current }
    }

    /// Selects a peer, and sends all further requests to it.
    package func stayWithOnePeer() async { await selector.fix() }

    // MARK: Typed calls

    package func version() async throws -> VersionDocument { try await get(APIPath.version) }

    package func identity() async throws -> PeerDocument { try await get(APIPath.id) }

    package func peers() async throws -> [PeerDocument] { try await page(APIPath.peers).values }

    /// Ends a peer's membership.
    ///
    /// - Parameters:
    ///   - acceptingLoss: Also if it holds shards; otherwise that is refused.
    ///   - acceptingWeaker: Also if their copies survive fewer failures than they could.
    package func removePeer(_ id: String, acceptingLoss: Bool, acceptingWeaker: Bool) async throws {
        let query = Self.removalQuery(
            acceptingLoss: acceptingLoss, acceptingWeaker: acceptingWeaker)
        _ = try await call(request(.DELETE, APIPath.peer(escaped(id)), query))
    }

    /// Lets a peer get no new shards, or get some again.
    package func setDraining(_ id: String, _ isDraining: Bool) async throws {
        _ = try await call(request(isDraining ? .POST : .DELETE, APIPath.drain(escaped(id))))
    }

    /// A pin with its state on every peer.
    package func pin(_ cid: String, owner: String? = nil) async throws -> GlobalPinInfo {
        try await get(APIPath.pin(of: escaped(cid)), Self.items(["owner": owner]))
    }

    /// The shards of all roots.
    package func shardTables() async throws -> [ShardTable] {
        try await page(APIPath.shards).values
    }

    package func shardTable(_ root: String) async throws -> ShardTable {
        try await get(APIPath.shardTable(of: escaped(root)))
    }

    /// - Parameter replaying: Decide again what was decided, on the state of then.
    package func shardWhy(_ shard: String, replaying: Bool = false) async throws -> ShardWhy {
        let query = replaying ? [QueryItem(name: "replay", value: "true")] : []
        return try decoded(
            try await call(request(.GET, APIPath.shardWhy(of: escaped(shard)), query)).bytes)
    }

    /// Where shards would go, by the lengths of their files.
    ///
    /// - Parameter query: Copies and peers asked for, as for an upload.
    package func plan(
        fileByteCounts: [Int], _ query: [QueryItem], after change: ClusterChange? = nil
    ) async throws -> PlanAnswer {
        var request = request(.POST, APIPath.plans, query)
        var body = PlanRequest(fileBytes: fileByteCounts.map { UInt64($0) })
        body.change = change
        request.body = .bytes(try JSONBody.encode(body))
        return try decoded(try await call(request).bytes)
    }

    /// Whether peers can be stopped together without anything becoming unreadable or unwritable.
    package func safeToStop(_ ids: [String]) async throws -> SafeToStop {
        try await get(APIPath.safeToStop(escaped(ids.joined(separator: ","))))
    }

    /// What operators can turn on, and whether it is.
    package func modes() async throws -> [String: Bool] { try await get(APIPath.modes) }

    /// - Returns: All of them afterwards.
    package func setMode(_ name: String, isOn: Bool) async throws -> [String: Bool] {
        try decoded(try await call(request(isOn ? .POST : .DELETE, APIPath.mode(name))).bytes)
    }

    /// Tokens that are good on all peers.
    package func tokens() async throws -> [TokenDocument] { try await page(APIPath.tokens).values }

    /// Makes one.
    ///
    /// - Parameter query: What it is for, as `TokenParameters` has it.
    package func addToken(_ query: [QueryItem]) async throws -> TokenDocument {
        try decoded(try await call(request(.POST, APIPath.tokens, query)).bytes)
    }

    /// - Parameter takesAll: Permits revoking several tokens that have this name.
    package func removeToken(_ id: String, takesAll: Bool) async throws {
        _ = try await call(request(.DELETE, APIPath.token(escaped(id)), Self.items(all: takesAll)))
    }

    /// What would make peers equally full.
    package func balance() async throws -> BalanceDocument { try await get(APIPath.balance) }

    /// The figures of the peer in Prometheus' text format.
    package func metrics() async throws -> [UInt8] {
        try await call(request(.GET, APIPath.metrics)).bytes
    }

    /// The text of a `RootReceipt`. It names the version if the reference selected one.
    package func receipt(_ found: ResolutionDocument) async throws -> [UInt8] {
        let query = found.version.map { Self.items(["dataset": found.name, "version": "\($0)"]) }
        return try await call(request(.GET, APIPath.receipt(of: escaped(found.root)), query ?? []))
            .bytes
    }

    /// How far the peer has read its copies of shards.
    package func scrubStatus() async throws -> ScrubStatus { try await get(APIPath.scrub) }

    /// Lets the peer read its copies of shards now.
    package func beginScrub() async throws -> ScrubStatus {
        try decoded(try await call(request(.POST, APIPath.scrub)).bytes)
    }

    package func upload(_ id: String) async throws -> UploadStatus {
        try await get(APIPath.upload(escaped(id)))
    }

    /// Uploads of all peers that are open.
    package func uploads() async throws -> [UploadStatus] { try await page(APIPath.uploads).values }

    /// Ends an upload; nothing of it stays.
    package func abortUpload(_ id: String) async throws {
        _ = try await call(request(.DELETE, APIPath.upload(escaped(id))))
    }

    // MARK: Requests

    func request(
        _ method: HTTPMethod, _ path: String, _ query: [QueryItem] = []
    ) -> HTTPClientRequest {
        let suffix = query.isEmpty ? "" : "?" + QueryString.encode(query)
        var request = HTTPClientRequest(url: path + suffix)
        request.method = method
        return request
    }

    /// Sends a request and waits for the head of the answer; any answer but success is thrown.
    ///
    /// If its peer fails, the request goes to another address, provided that it cannot be applied twice.
    ///
    /// - Parameter isStreamed: The body cannot be sent again once it has begun.
    func execute(
        _ request: HTTPClientRequest, isStreamed: Bool = false, timeout: TimeAmount? = nil,
        acceptsFailure: Bool = false
    ) async throws -> HTTPClientResponse {
        var (endpoint, attemptsLeft) = (await selector.select(), selector.endpoints.count)
        var reconnections = Retries(patience: .seconds(5), waitsForService: true)
        var firstCut: ClientError?
        while true {
            do {
                return try await endpoint.execute(
                    request, deadline: timeout.map { .now() + $0 } ?? .distantFuture,
                    acceptsFailure: acceptsFailure)
            } catch let error as ClientError where hasSeveralAddresses && error.isOfPeer {
                selector.noteFailure()
                let failed = exchange(&endpoint, with: await selector.select())
                attemptsLeft -= 1
                let isRepeatable = request.isIdempotent && !isStreamed
                if endpoint !== failed, attemptsLeft > 0, isRepeatable || error.isBeforeSending {
                    continue
                }
                switch error {
                case .connectionLost(let address, let reason) where !isRepeatable && !isStreamed:
                    throw ClientError.outcomeUnknown(address: address, reason: reason)
                case .unreachable(_, let reason) where !selector.isAnyReachable:
                    throw ClientError.unreachable(address: addressList, reason: reason)
                default: throw error
                }
            } catch let error as ClientError {
                // A load balancer passes connections to a stopping server until its next probe.
                switch error {
                case .connectionLost(_, ServiceEndpoint.cutHandshake) where !isStreamed: break
                case .connectionLost(_, ServiceEndpoint.closed) where request.method == .GET:
                    firstCut = firstCut ?? error
                // Callers wait only for a service that they have reached before.
                case .unreachable: throw firstCut ?? error
                default: throw error
                }
                try await reconnections.wait(after: error)
            }
        }
    }

    /// Makes the next request probe its address first.
    func noteFailure() { selector.noteFailure() }

    /// Describes an error that occurred while a response was read.
    func translated(_ error: any Error) -> any Error {
        let described = selector.current.translated(error)
        if (described as? ClientError)?.isOfPeer == true { selector.noteFailure() }
        return described
    }

    func call(
        _ request: HTTPClientRequest, byteCountLimit: Int = ServiceClient.answerByteCountLimit
    ) async throws -> (bytes: [UInt8], headers: HTTPHeaders) {
        let response = try await execute(request)
        do {
            var body = try await response.body.collect(upTo: byteCountLimit)
            return (body.readBytes(length: body.readableBytes) ?? [], response.headers)
        } catch {
            throw translated(error)
        }
    }

    func get<Value: Decodable>(_ path: String, _ query: [QueryItem] = []) async throws -> Value {
        try decoded(try await call(request(.GET, path, query)).bytes)
    }

    func page<Value: Decodable>(
        _ path: String, _ query: [QueryItem] = []
    ) async throws -> (values: [Value], next: String?) {
        let (bytes, headers) = try await call(request(.GET, path, query))
        let values: [Value] = try bytes.split(separator: UInt8(ascii: "\n")).map {
            try decoded(Array($0))
        }
        return (values, headers.first(name: "X-Next-After"))
    }

    func decoded<Value: Decodable>(_ bytes: [UInt8]) throws(ClientError) -> Value {
        do {
            return try JSONBody.decode(Value.self, from: bytes)
        } catch {
            throw .notUnderstood(address: address, what: error.reason)
        }
    }
}

extension HTTPClientRequest {
    /// Names the version or draft that the client has seen. 0 means that it has seen none.
    func expecting(_ number: Int?) -> HTTPClientRequest {
        var request = self
        if let number { request.headers.replaceOrAdd(name: "If-Match", value: "\"\(number)\"") }
        return request
    }

    /// Whether it changes nothing, or has a key that every peer honours.
    fileprivate var isIdempotent: Bool {
        [.GET, .HEAD, .OPTIONS].contains(method) || headers.contains(name: "Idempotency-Key")
            || headers.contains(name: "Upload-Offset")
            || url.hasPrefix("/bases/") || url.hasPrefix(APIPath.plans)
            || url.hasPrefix(BlockList.path)
    }
}
