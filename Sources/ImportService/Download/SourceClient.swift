import AsyncHTTPClient
import Foundation
import IngestAPI
import NIOCore
import NIOHTTP1
import NIOPosix
import NIOSSL

/// Sends the HTTP requests of one task, and turns their errors into faults without URLs.
struct SourceClient: Sendable {
    private let client: HTTPClient
    private let limits: RequestLimits
    private let owner: String?
    private let meter: TransferMeter
    let retries: SourceRetries

    static func with<Value>(
        _ settings: ImportSettings, limits: RequestLimits, owner: String?, meter: TransferMeter,
        _ body: (SourceClient) async throws -> Value
    ) async throws -> Value {
        // The readers follow redirects themselves, because each target must be permitted.
        var configuration = HTTPClient.Configuration(
            tlsConfiguration: settings.tls, redirectConfiguration: .disallow,
            timeout: .init(connect: .seconds(10), read: .seconds(60)))
        configuration.httpVersion = .http1Only
        configuration.connectionPool.retryConnectionEstablishment = false
        configuration.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit = 64
        configuration.http1_1ConnectionDebugInitializer = { channel in
            channel.setOption(
                .recvAllocator,
                value: AdaptiveRecvByteBufferAllocator(
                    minimum: 4096, initial: 16 << 10, maximum: 256 << 10)
            ).flatMapThrowing { try RequestTargetHandler.add(to: channel) }
        }
        let client = HTTPClient(eventLoopGroupProvider: .singleton, configuration: configuration)
        let result: Result<Value, any Error>
        do {
            let retries = SourceRetries(delay: settings.retryDelay, meter: meter)
            result = .success(
                try await body(
                    SourceClient(
                        client: client, limits: limits, owner: owner, meter: meter, retries: retries
                    )))
        } catch {
            result = .failure(error)
        }
        try await client.shutdown()
        return try result.get()
    }

    /// - Parameter target: The path and query, with escapes.
    /// - Parameter sign: Returns further headers, once the request may be sent.
    func send(
        _ method: HTTPMethod, _ target: String, origin: String, headers: HTTPHeaders,
        timeout: TimeAmount? = nil, sign: () throws -> [(name: String, value: String)] = { [] }
    ) async throws -> SourceResponse {
        try await meter.waiting {
            let slot = try await limits.acquire(.init(owner: owner, origin: origin))
            var request = HTTPClientRequest(url: origin)
            (request.method, request.headers) = (method, headers)
            for (name, value) in try sign() { request.headers.add(name: name, value: value) }
            request.headers.add(name: RequestTargetHandler.header, value: target)
            request.headers.add(name: "User-Agent", value: "ingestd/" + Version.text)
            request.headers.add(name: "Accept-Encoding", value: "identity")
            do {
                let response = try await Self.translating {
                    try await client.execute(
                        request, deadline: timeout.map { .now() + $0 } ?? .distantFuture)
                }
                var result = SourceResponse(response: response, slot: slot)
                if [429, 503].contains(result.status) { result.isCrowded = slot.noteRefusal() }
                if result.hasContent { slot.noteSuccess() }
                if !result.hasContent || method == .HEAD { slot.release() }
                return result
            } catch let fault as SourceFault where fault.isRefusal {
                _ = slot.noteRefusal()
                throw fault
            }
        }
    }

    /// - Parameter version: Is sent as `If-Match` if it is a strong ETag.
    static func headers(range: Range<Int>?, version: String?) -> HTTPHeaders {
        var headers = HTTPHeaders()
        if let range {
            let last = range.upperBound == .max ? "" : "\(range.upperBound - 1)"
            headers.add(name: "Range", value: "bytes=\(range.lowerBound)-\(last)")
        }
        if let version, version.hasPrefix("\"") { headers.add(name: "If-Match", value: version) }
        return headers
    }

    static func translating<Value>(_ body: () async throws -> Value) async throws
        -> Value
    {
        do {
            return try await body()
        } catch {
            try Task.checkCancellation()
            // BoringSSL's reason is available only as text.
            let reason = "\(error)"
            guard reason.contains("CERTIFICATE_VERIFY_FAILED") || error is NIOSSLExtraError else {
                throw fault(for: error)
            }
            throw SourceFault(
                .permanent,
                "the server's certificate is expired, untrusted or for another host; add a private "
                    + "CA to import.ca-file")
        }
    }

    private static func fault(for error: any Error) -> SourceFault {
        let first = (error as? NIOConnectionError)?.connectionErrors.first?.error ?? error
        let code = (first as? IOError)?.errnoCode
        let cause = code.map { String(cString: strerror($0)) } ?? "\(first)"
        var fault = SourceFault(.temporary, "the connection failed: \(cause)")
        fault.isRefusal = code == ECONNREFUSED
        fault.isTimeout = [.readTimeout, .connectTimeout].contains(first as? HTTPClientError)
        return fault
    }
}
