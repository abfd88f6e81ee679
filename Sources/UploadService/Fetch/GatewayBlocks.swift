import AsyncSupport
import Importer
import Multiformats
import NIOCore

/// Obtains verified blocks from one gateway.
///
/// A request for a node streams its whole subtree, which answers the following calls as long as
/// they are in the same order. After any deviation, the wanted block gets a request of its own.
///
/// `@unchecked Sendable`: one task at a time uses it.
final class GatewayBlocks: @unchecked Sendable {
    /// A failure that a retry would repeat.
    struct Rejection: Error, CustomStringConvertible {
        let description: String
    }

    private struct Outage: Error, CustomStringConvertible {
        let description: String
    }

    /// Skipping more unwanted bytes than this costs more than a new request.
    private static let skipLimit = 1 << 20

    let gateway: any Gateway
    private let timeout: Duration
    private let verifier = BlockVerifier()
    private var stream: GatewayResponse?
    private var reader = CARReader()
    private var buffered: ArraySlice<CARReader.Event> = []
    private var sendsArchives = true

    /// - Parameter timeout: The longest wait for one block.
    init(_ gateway: any Gateway, timeout: Duration) {
        self.gateway = gateway
        self.timeout = timeout
    }

    var isStreaming: Bool { stream != nil }

    /// - Throws: `Rejection`, or an error that may be temporary.
    func block(_ cid: CID) async throws -> [UInt8] {
        do {
            guard let block = try await withTimeout(timeout, { try await self.receive(cid) }) else {
                throw Outage(description: "timed out after \(timeout)")
            }
            guard try block.withUnsafeBytes({ try verifier.verify(cid, $0) }) else {
                throw Rejection(description: "it sent bytes that do not match the CID")
            }
            return block
        } catch {
            stream = nil
            throw error
        }
    }

    private func receive(_ cid: CID) async throws -> [UInt8] {
        // If the stream has failed, the next request reports the cause.
        if let block = try? await search(for: cid) { return block }
        stream = nil
        try Task.checkCancellation()
        guard sendsArchives, DAGLinks.canHold(cid.codec) else { return try await requestBlock(cid) }
        var isSupported = true
        do {
            (reader, buffered) = (CARReader(), [])
            stream = try await request(cid, asArchive: true)
            if let block = try await search(for: cid) { return block }
            isSupported = false
        } catch {
            // A missing descendant can also fail the whole request.
            try Task.checkCancellation()
            isSupported = !(error is CARError || error is Rejection)
        }
        stream = nil
        let block = try await requestBlock(cid)
        sendsArchives = isSupported
        return block
    }

    /// - Returns: `nil` if the stream does not have the block nearby.
    private func search(for cid: CID) async throws -> [UInt8]? {
        var skipped = 0
        while let stream, skipped <= Self.skipLimit {
            switch buffered.popFirst() {
            case .section(let section):
                if section.cid.asV1 == cid.asV1 { return section.block }
                skipped += CARWriter.sectionByteCount(
                    section.cid, blockByteCount: section.block.count)
            case .header: break
            case nil:
                try Task.checkCancellation()
                guard let piece = try await stream.next() else { return nil }
                buffered = try piece.withUnsafeReadableBytes { try reader.feed($0) }[...]
            }
        }
        return nil
    }

    private func requestBlock(_ cid: CID) async throws -> [UInt8] {
        let response = try await request(cid, asArchive: false)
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

    private func request(_ cid: CID, asArchive: Bool) async throws -> GatewayResponse {
        let response = try await gateway.get(cid, asArchive: asArchive)
        let status = "HTTP \(response.status)"
        switch response.status {
        case 200: return response
        case 404, 410: throw Rejection(description: "it does not have the block (\(status))")
        case 401, 403: throw Rejection(description: "access denied (\(status)); check its token")
        case 300..<400: throw Rejection(description: "redirects are not followed (\(status))")
        case 408, 429, 500, 502...: throw Outage(description: status)
        default: throw Rejection(description: status)
        }
    }
}
