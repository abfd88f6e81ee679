import AsyncHTTPClient
import IngestAPI
import Multiformats
import NIOCore
import NIOHTTP1
import NIOSSL
import PeerRuntime
import UploadService

/// Runs the fetch queue against the configured gateways.
package struct FetchWorker: BackgroundWorker {
    private let fetcher: PinFetcher
    private let settings: FetchSettings

    package init(fetcher: PinFetcher, settings: FetchSettings) {
        self.fetcher = fetcher
        self.settings = settings
    }

    package var monitor: WorkerMonitor { fetcher.monitor }

    package func run() async throws {
        // A redirect would lead to a host that the operator has not configured.
        var configuration = HTTPClient.Configuration(
            tlsConfiguration: settings.tls, redirectConfiguration: .disallow)
        configuration.httpVersion = .http1Only
        configuration.connectionPool.retryConnectionEstablishment = false
        // The fetcher bounds its requests. One that waited here for a connection could be stuck
        // behind responses that were requested ahead.
        configuration.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit = 1024
        let client = HTTPClient(eventLoopGroupProvider: .singleton, configuration: configuration)
        var failure: (any Error)?
        do {
            try await fetcher.run(
                gateways: settings.sources.map { HTTPGateway(source: $0, client: client) })
        } catch {
            failure = error
        }
        try await client.shutdown()
        if let failure { throw failure }
    }
}

private struct HTTPGateway: Gateway {
    let source: GatewaySource
    let client: HTTPClient

    var name: String { source.url }

    func get(_ cid: CID, asArchive: Bool) async throws -> GatewayResponse {
        let query = asArchive ? "format=car&dag-scope=all" : "format=raw"
        let type = asArchive ? "car; version=1; order=dfs; dups=n" : "raw"
        var request = HTTPClientRequest(url: "\(source.url)/ipfs/\(cid)?\(query)")
        request.headers.add(name: "Accept", value: "application/vnd.ipld." + type)
        request.headers.add(name: "User-Agent", value: "ingestd/" + Version.text)
        if let value = source.authorization {
            request.headers.add(name: "Authorization", value: value)
        }
        do {
            // The caller limits the wait for each block.
            let response = try await client.execute(request, deadline: .distantFuture)
            let delay = response.headers.first(name: "Retry-After").flatMap {
                RetryAfter.delay($0, now: .now)
            }
            return GatewayResponse(
                status: Int(response.status.code), retryAfter: delay, body: response.body
            ) { TLSFailure($0) ?? $0 }
        } catch {
            throw TLSFailure(error) ?? error
        }
    }
}

/// A TLS failure that the operator can correct.
private struct TLSFailure: Error, CustomStringConvertible {
    let description: String

    init?(_ error: any Error) {
        // BoringSSL's reason is available only as text.
        let reason = error is NIOSSLError ? "\(error)" : ""
        if reason.contains("CERTIFICATE_VERIFY_FAILED") {
            description = "its certificate is expired or untrusted; add a private CA to pin.ca-file"
        } else if reason.contains("WRONG_VERSION_NUMBER") {
            description = "this port does not use TLS; correct the URL in pin.sources"
        } else if error as? NIOSSLExtraError == .failedToValidateHostname {
            description = "its certificate is for another host name; correct the URL in pin.sources"
        } else if error as? NIOSSLError == .uncleanShutdown {
            description =
                "it closed the connection without a TLS close_notify, so the response may be "
                + "truncated; if this persists, make it send Content-Length or chunked responses"
        } else {
            return nil
        }
    }
}
