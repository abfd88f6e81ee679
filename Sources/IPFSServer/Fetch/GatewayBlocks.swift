import AsyncSupport
import Importer
import Multiformats
import NIOCore
import UploadService

/// Obtains verified blocks from one gateway.
///
/// A request for a node streams its whole subtree, which answers the following calls as long as
/// they are in the same order. After any deviation, the wanted block gets a request of its own,
/// and the following ones are requested ahead.
///
/// `@unchecked Sendable`: one task at a time uses it.
final class GatewayBlocks: @unchecked Sendable {
    /// A failure that a retry would repeat.
    struct Rejection: Error, CustomStringConvertible {
        let description: String
        /// The gateway rejects the response format rather than this content.
        var concernsFormat = false
    }

    private struct Request: Hashable {
        let cid: CID
        let asArchive: Bool
    }

    private struct Outage: Error, CustomStringConvertible {
        let description: String
        var isTimeout = false
    }

    /// Skipping more unwanted bytes than this costs more than a new request.
    private static let skipLimit = 1 << 20
    /// After a CAR has timed out, blocks are requested singly for this many timeouts.
    private static let archivePauseFactor = 10

    let gateway: any Gateway
    private let timeout: Duration
    private let sleep: Sleep
    private let verifier = BlockVerifier()
    /// A body stays in its connection until it is read, so flow control bounds the memory.
    private let lookahead: Lookahead<Request, GatewayResponse>
    private var stream: GatewayResponse?
    private var reader = CARReader()
    private var buffered: ArraySlice<CARReader.Event> = []
    private var sendsArchives = true
    private var archivesResumeAt = ContinuousClock.now
    /// The last block needed a request of its own, so its siblings will too.
    private(set) var needsPrefetch = false

    /// - Parameter timeout: The longest wait for one block in one response.
    init(_ gateway: any Gateway, timeout: Duration, sleep: @escaping Sleep = systemSleep) {
        self.sleep = sleep
        self.gateway = gateway
        self.timeout = timeout
        lookahead = Lookahead { try await gateway.get($0.cid, asArchive: $0.asArchive) }
    }

    var isStreaming: Bool { stream != nil || !lookahead.isEmpty }

    /// - Throws: `Rejection`, or an error that may be temporary.
    func block(_ cid: CID) async throws -> [UInt8] {
        do {
            let block = try await receive(cid)
            guard try block.withUnsafeBytes({ try verifier.verify(cid, $0) }) else {
                throw Rejection(description: "it sent bytes that do not match the CID")
            }
            return block
        } catch {
            stream = nil
            prefetch([])
            throw error
        }
    }

    /// Requests these blocks concurrently, and abandons earlier requests for other blocks.
    func prefetch(_ cids: [CID]) {
        needsPrefetch = false
        lookahead.keep(Set(cids.map { preferredRequest(for: $0) }))
    }

    private func preferredRequest(for cid: CID) -> Request {
        let usesArchives = sendsArchives && archivesResumeAt <= .now
        return .init(cid: cid, asArchive: usesArchives && DAGLinks.canHold(cid.codec))
    }

    private func receive(_ cid: CID) async throws -> [UInt8] {
        // If an earlier response has failed or gone stale, the next request reports the cause.
        if stream != nil, let block = try? await limited({ try await self.search(for: cid) }) {
            return block
        }
        needsPrefetch = true
        let request = preferredRequest(for: cid)
        if lookahead.contains(request), let block = try? await send(request) { return block }
        do {
            return try await send(request)
        } catch  where request.asArchive {
            // A missing descendant or a size limit can fail a CAR, so one failure proves little.
            // Only if the block itself is available was the format at fault.
            let block = try await send(.init(cid: cid, asArchive: false))
            if error is CARError || (error as? Rejection)?.concernsFormat == true {
                sendsArchives = false
            } else if (error as? Outage)?.isTimeout == true {
                archivesResumeAt = .now + timeout * Self.archivePauseFactor
            }
            return block
        }
    }

    private func send(_ request: Request) async throws -> [UInt8] {
        stream = nil
        try Task.checkCancellation()
        return try await limited {
            let response = try await self.lookahead.response(to: request)
            try Self.check(status: response.status)
            guard request.asArchive else { return try await Self.readBlock(response) }
            (self.stream, self.reader, self.buffered) = (response, CARReader(), [])
            return try await self.search(for: request.cid)
        }
    }

    private func limited(_ body: @escaping @Sendable () async throws -> [UInt8]) async throws
        -> [UInt8]
    {
        guard let block = try await withTimeout(timeout, sleep: sleep, body) else {
            throw Outage(description: "timed out after \(timeout)", isTimeout: true)
        }
        return block
    }

    private func search(for cid: CID) async throws -> [UInt8] {
        var skipped = 0
        while skipped <= Self.skipLimit {
            switch buffered.popFirst() {
            case .section(let section):
                if section.cid.asV1 == cid.asV1 { return section.block }
                skipped += CARWriter.sectionByteCount(
                    section.cid, blockByteCount: section.block.count)
            case .header: break
            case nil:
                try Task.checkCancellation()
                guard let piece = try await stream?.next() else {
                    throw Outage(description: "its CAR ended before the block")
                }
                buffered = try piece.withUnsafeReadableBytes { try reader.feed($0) }[...]
            }
        }
        throw Rejection(description: "its CAR is not in depth-first order", concernsFormat: true)
    }

    private static func readBlock(_ response: GatewayResponse) async throws -> [UInt8] {
        var block: [UInt8] = []
        while let piece = try await response.next() {
            piece.withUnsafeReadableBytes { block.append(contentsOf: $0) }
            guard block.count <= CARReader.maximumBlockByteCount else {
                throw Rejection(
                    description: "it sent more than \(CARReader.maximumBlockByteCount) bytes")
            }
        }
        return block
    }

    private static func check(status code: Int) throws {
        let status = "HTTP \(code)"
        switch code {
        case 200: return
        case 404, 410: throw Rejection(description: "it does not have the block (\(status))")
        case 401, 403: throw Rejection(description: "access denied (\(status)); check its token")
        case 300..<400: throw Rejection(description: "redirects are not followed (\(status))")
        case 400, 406, 415, 501: throw Rejection(description: status, concernsFormat: true)
        case 408, 429, 500, 502...: throw Outage(description: status)
        default: throw Rejection(description: status)
        }
    }
}
