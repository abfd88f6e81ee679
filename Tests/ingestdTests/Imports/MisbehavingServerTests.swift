import Foundation
import IngestAPI
import NIOCore
import NIOPosix
import Synchronization
import Testing

@testable import IngestServer
@testable import ingestd

/// An import stores exactly one body that the server had. It fails only after a cut that no client can
/// detect. `IMPORT_SEEDS=FIRST-LAST` selects other seeds.
struct MisbehavingServerTests {
    /// By seed, which is the second name of a path or the first of a prefix.
    private final class Sources: Sendable {
        let all = Mutex<[UInt64: MisbehavingSource]>([:])
    }

    private final class Connection: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer

        private let sources: Sources
        private var text = ""

        init(_ sources: Sources) { self.sources = sources }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            text += String(buffer: unwrapInboundIn(data))
            guard text.hasSuffix("\r\n\r\n") else { return }
            let lines = exchange(&text, with: "").components(separatedBy: "\r\n")
            let words = lines[0].components(separatedBy: " ")
            // A request must keep the escapes of its URL, which need not be UTF-8.
            let url = URLComponents(string: words[1].replacing("/caf%E9/", with: "/web/"))
            let headers = lines.dropFirst().map { $0.components(separatedBy: ": ") }.filter {
                $0.count == 2
            }
            let request = MisbehavingSource.Request(
                method: words[0], path: url?.path ?? "",
                query: Dictionary((url?.queryItems ?? []).map { ($0.name, $0.value ?? "") }) { $1 },
                headers: Dictionary(headers.map { ($0[0].lowercased(), $0[1]) }) { $1 })
            let names = (request.query["prefix"] ?? request.path).split(separator: "/")
            let seed = names.lazy.compactMap { UInt64($0) }.first ?? 0
            guard let response = sources.all.withLock({ $0[seed]?.answer(request) }) else {
                return context.close(promise: nil)
            }
            context.channel.writeAndFlush(ByteBuffer(bytes: response.bytes)).whenComplete {
                [channel = context.channel] _ in
                if response.closes { channel.close(promise: nil) }
            }
        }
    }

    private static let seedsPerDaemon = 40

    @Test func anImportStoresOneBodyOfEachObject() async throws {
        let text = ProcessInfo.processInfo.environment["IMPORT_SEEDS"] ?? "1-40"
        let bounds = text.split(separator: "-").compactMap { UInt64($0) }
        let (sources, last) = (Sources(), bounds[bounds.count - 1])
        let server = try await ServerBootstrap(group: .singletonMultiThreadedEventLoopGroup)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(Connection(sources))
                }
            }.bind(host: "127.0.0.1", port: 0).get()
        defer { server.close(promise: nil) }
        let origin = "http://127.0.0.1:\(try #require(server.localAddress?.port))"
        let settings = "import:\n  sources: s3://bucket/, \(origin)/\n  unit-size: 64KiB\n"
        for first in stride(from: bounds[0], through: last, by: Self.seedsPerDaemon) {
            try await InProcessAPI.run(settings: settings) {
                $0.imports.environment = ["AWS_ENDPOINT_URL": origin]
                $0.imports.retryDelay = .milliseconds(1)
            } _: { api in
                let worker = Task { [worker = api.daemon.api.imports.worker] in
                    try await worker.run()
                }
                defer { worker.cancel() }
                for seed in (first...last).prefix(Self.seedsPerDaemon) {
                    try await check(seed, of: sources, at: origin, api)
                }
            }
        }
    }

    private func check(_ seed: UInt64, of sources: Sources, at origin: String, _ api: InProcessAPI)
        async throws
    {
        var source = MisbehavingSource(seed: seed)
        sources.all.withLock { [source] in $0[seed] = source }
        let urls = source.names.map {
            "\(origin)/\(seed % 3 == 0 ? "caf%E9" : "web")/\(seed)/\($0)"
        }.joined(separator: "\n")
        let options: [MisbehavingSource.Kind: String] = [
            .list: "&urls=true", .tar: "&format=tar", .zip: "&format=zip",
        ]
        let started = try await api.send(
            .post,
            "/imports?name=set\(seed)&target=/&chunker=size-16384" + (options[source.kind] ?? ""),
            body: source.kind == .bucket ? "s3://bucket/\(seed)/" : urls
        )
        try #require(started.status == 202, "\(started.text)")
        var job = try JSONDecoder().decode(ImportDocument.self, from: Data(started.body))
        while !job.state.isFinal {
            try await Task.sleep(for: .milliseconds(10))
            job = try await api.send(.get, "/imports/\(job.id)").json(ImportDocument.self)
        }
        source = try #require(sources.all.withLock { $0.removeValue(forKey: seed) })
        let story = "IMPORT_SEEDS=\(seed): \(source.log.joined(separator: "; "))"
        guard job.state == .done else {
            let cause = job.error ?? job.failures.first?.reason ?? ""
            #expect(source.hasUndetectableCut && !cause.isEmpty, "\(story): \(cause)")
            return
        }
        for name in source.names {
            let stored = Data(try await api.send(.get, "/ipfs/set\(seed)/\(name)").body)
            let isKnown = source.contents[name, default: []].contains {
                $0 == stored || source.hasUndetectableCut && $0.starts(with: stored)
            }
            #expect(isKnown, "\(story): \(name) has \(stored.count) other bytes")
            guard source.hasTags else { continue }
            let tags = try await api.signed("GET /set\(seed)/\(name)?tagging").values(of: "Value")
            #expect(
                tags == [String(decoding: stored.prefix(1), as: UTF8.self)], "\(story): \(name)")
        }
    }
}
