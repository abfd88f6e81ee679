import AsyncHTTPClient
import Importer
import IngestAPI
import Multiformats
import Synchronization

/// Requests the blocks of one dataset. It spreads large archives over all addresses of the service,
/// and waits for a service that is unavailable.
final class ServiceBlocks: BlockSupply {
    private struct Sections: SectionStream {
        var stream: ContentStream
        var reader = CARReader()
        var onFailure: () -> Void = {}

        mutating func next() async throws -> [CARReader.Section]? {
            do {
                guard let piece = try await stream.next() else { return nil }
                return try piece.withBytes { try reader.feed($0) }.compactMap {
                    if case .section(let section) = $0 { section } else { nil }
                }
            } catch is ClientError {
                // The service also ends an archive at a corrupt block. A request for it reports why.
                onFailure()
                return nil
            }
        }
    }

    /// A smaller archive does not justify a probe and a connection to another server.
    private static let spreadByteCount = 256 << 10

    private let client: ServiceClient
    private let dataset: CID
    private let direct: DirectBlocks
    private let addresses: AddressRotation
    private let notify: NoticeHandler
    private let waitsForService: Atomic<Bool>
    /// A lock, because all requests notice an outage together and should report it once.
    private let lastNotice = Mutex<ContinuousClock.Instant?>(nil)

    /// - Parameter waitsForService: Also before it has responded for the first time.
    init(
        _ client: ServiceClient, in dataset: CID, waitsForService: Bool,
        notify: @escaping NoticeHandler
    ) {
        self.waitsForService = Atomic(waitsForService)
        self.client = client
        self.dataset = dataset
        self.notify = notify
        direct = DirectBlocks(client, in: [dataset])
        addresses = AddressRotation(client.endpointsFromCurrent)
    }

    func block(_ cid: CID) async throws -> [UInt8] {
        try await DownloadError.namingCorruption {
            try await retrying { try await direct.block(cid) }
        }
    }

    func prefix(of cid: CID) async -> [UInt8]? { await direct.prefix(of: cid) }

    func parts(_ items: [BlockList.Item]) async throws -> [BlockList.Part?] {
        try await retrying { try await direct.parts(items) }
    }

    func openArchive(_ cid: CID, _ extent: ArchiveExtent, byteCount: Int) async throws
        -> (any SectionStream)?
    {
        let request = request(cid, extent)
        if byteCount >= Self.spreadByteCount, let endpoint = await addresses.next() {
            do {
                let response = try await endpoint.execute(
                    request, deadline: .distantFuture, acceptsFailure: false)
                return Sections(stream: ContentStream(response.body, client)) { [addresses] in
                    addresses.noteFailure(of: endpoint)
                }
            } catch let error as ClientError {
                addresses.noteFailure(of: endpoint)
                if error.isOfPeer { client.noteFailure() }
            }
        }
        do {
            let response = try await retrying { try await client.execute(request) }
            return Sections(stream: ContentStream(response.body, client))
        } catch let error as ClientError where !error.isOfService {
            return nil
        }
    }

    /// Opens the directories on a path and the first block of its target.
    func openPath(_ path: ContentPath) async throws -> any SectionStream {
        let request = client.archiveRequest(
            path.root, path: path.names, listsDuplicates: false, in: dataset,
            [QueryItem(name: "dag-scope", value: "block")])
        let response = try await client.execute(request)
        waitsForService.store(true, ordering: .relaxed)
        return Sections(stream: ContentStream(response.body, client))
    }

    private func request(_ cid: CID, _ extent: ArchiveExtent) -> HTTPClientRequest {
        switch extent {
        case .subtree: client.archiveRequest(cid, listsDuplicates: false, in: dataset, [])
        case .subtreeWithDuplicates:
            client.archiveRequest(cid, listsDuplicates: true, in: dataset, [])
        case .range(let bytes):
            client.archiveRequest(
                cid, listsDuplicates: false, in: dataset,
                [
                    QueryItem(name: "dag-scope", value: "entity"),
                    QueryItem(
                        name: "entity-bytes", value: "\(bytes.lowerBound):\(bytes.upperBound - 1)"),
                ])
        }
    }

    private func retrying<Value>(_ attempt: () async throws -> Value) async throws -> Value {
        var retries = Retries(
            patience: .seconds(300), waitsForService: waitsForService.load(ordering: .relaxed)
        ) { self.report($0) }
        let value = try await retries.run(retrying: \.isOfService, attempt)
        waitsForService.store(true, ordering: .relaxed)
        return value
    }

    private func report(_ text: String) {
        let isDue = lastNotice.withLock { last in
            if let last, last.duration(to: .now) < .seconds(10) { return false }
            last = .now
            return true
        }
        if isDue { notify(text) }
    }
}
