import AsyncHTTPClient
import IngestAPI
import Multiformats
import NIOHTTP1
import Synchronization

/// Where an upload that can go on stands.
package enum UploadPosition: Equatable, Sendable {
    /// Bytes of the body that are durable.
    case open(offset: UInt64)
    case complete(root: String)
    /// It has no coordinator, and keeps its sealed shards.
    case stranded(UploadStatus)
}

/// Uploads in several requests: *Resumable Uploads for HTTP*, revision 11 of the IETF's draft.
extension ServiceClient {
    /// Opens the upload of a CAR.
    ///
    /// - Parameters:
    ///   - byteCount: Length of the whole body, where it is known; the service checks for room.
    ///   - lease: How long it stays while nothing is sent, if that is to be shorter than for others.
    ///   - key: With the same one it is the same upload, however often this is called.
    ///   - predecessor: The upload whose sealed shards it takes over.
    ///   - leader: The upload that it joins as a stream.
    ///   - isRepeatable: The stream's blocks can be sent again if its open shard is lost.
    /// - Returns: The upload's ID.
    func openUpload(
        _ parameters: AddParameters, byteCount: Int? = nil, lease: Duration? = nil, key: String,
        continuing predecessor: String? = nil, joining leader: String? = nil,
        isRepeatable: Bool = false, blockCount: Int? = nil, warn: (String) -> Void = { _ in }
    ) async throws -> String {
        var request = request(.POST, APIPath.uploads, parameters.queryItems)
        request.headers.add(contentsOf: parameters.terms.headers)
        if let byteCount {
            request.headers.replaceOrAdd(name: "Upload-Length", value: "\(byteCount)")
        }
        request.headers.replaceOrAdd(name: "Upload-Complete", value: "?0")
        request.headers.replaceOrAdd(name: "Idempotency-Key", value: key)
        if let predecessor {
            request.headers.replaceOrAdd(name: "Upload-Continues", value: predecessor)
        }
        if let leader { request.headers.replaceOrAdd(name: "Upload-Joins", value: leader) }
        if isRepeatable { request.headers.replaceOrAdd(name: "Upload-Repeatable", value: "?1") }
        if let blockCount {
            request.headers.replaceOrAdd(name: "Upload-Blocks", value: "\(blockCount)")
        }
        if let lease {
            request.headers.replaceOrAdd(
                name: "Upload-Lease", value: "\(lease.components.seconds)")
        }
        let response = try await execute(request)
        guard let id = response.headers.first(name: "Upload-ID") else {
            throw ClientError.notUnderstood(
                address: address, what: "the Upload-ID header is missing")
        }
        response.headers["Upload-Warning"].forEach(warn)
        return id
    }

    /// Where an upload stands. Ends a request for it that is under way.
    package func position(of id: String) async throws -> UploadPosition {
        let response = try await execute(
            request(.HEAD, APIPath.upload(escaped(id))), timeout: .seconds(60), acceptsFailure: true
        )
        if response.status == .ok {
            if let root = response.headers.first(name: "Upload-Root") {
                return .complete(root: root)
            }
            if let offset = response.headers.first(name: "Upload-Offset").flatMap({ UInt64($0) }) {
                return .open(offset: offset)
            }
        }
        // An answer to HEAD has no words.
        let found = try await upload(id)
        // A token with the read scope sees uploads that it cannot continue.
        if response.status == .notFound, found.owner != nil, found.state != .aborted {
            throw ClientError.refused(
                ErrorDocument(.uploadNotFound, "upload \(id) belongs to another token"))
        }
        if let (code, message) = found.content?.failure(ofUpload: id) {
            throw ClientError.refused(ErrorDocument(code, message))
        }
        if found.state == .committed, let root = found.root { return .complete(root: root) }
        if found.isStranded, response.status != .notFound { return .stranded(found) }
        if found.state == .aborted, let reason = found.error { throw ClientError.refused(reason) }
        throw ClientError.uploadUnavailable(address: address, status: response.status.code)
    }

    /// Sends what an upload lacks, or the beginning of it.
    ///
    /// - Parameters:
    ///   - offset: Where it stands.
    ///   - byteCount: Length of `body`, where it is known.
    ///   - body: Not asked for more once this has returned or thrown.
    /// - Throws: What `body` threw; otherwise `ClientError`.
    package func append(
        to id: String, at offset: UInt64, byteCount: UInt64?, body: any RequestBodySource
    ) async throws {
        try await send(appending(to: id, at: offset, isLast: false), body, byteCount: byteCount) {
            _ in
        }
    }

    /// Makes the root of an upload visible whose bytes are all there.
    ///
    /// - Parameters:
    ///   - offset: Where it stands: its length.
    ///   - root: What has to come out of it; nothing else is made visible.
    /// - Returns: The root, which is committed.
    package func complete(
        _ id: String, at offset: UInt64, root: CID
    ) async throws -> AddedOutput {
        var request = appending(to: id, at: offset, isLast: true)
        request.headers.replaceOrAdd(name: "Upload-Root", value: "\(root)")
        do {
            return try await readAdded(try await execute(request))
        } catch {
            throw translated(error)
        }
    }

    /// Ends a stream, and makes the blocks that it has acknowledged available to its group.
    func sealStream(_ id: String, at offset: UInt64) async throws {
        _ = try await call(appending(to: id, at: offset, isLast: true))
    }

    /// The most streams that a client should send to one address; `nil` if that is unknown.
    func streamLimit() async throws -> Int? {
        do {
            let headers = try await call(request(.OPTIONS, APIPath.uploads)).headers
            return headers.first(name: "Upload-Streams").flatMap { Int($0) }
        } catch let error as ClientError where !error.isPassing {
            // A proxy may refuse the method. The upload reports errors of the address or the token.
            return nil
        }
    }

    /// Restarts the lease of an upload.
    ///
    /// - Returns: Its status, and the lease if it has been renewed.
    func renewLease(of id: String) async throws -> (status: UploadStatus, lease: Duration?) {
        var request = request(.GET, APIPath.upload(escaped(id)))
        request.headers.replaceOrAdd(name: "Upload-Renew", value: "?1")
        let (bytes, headers) = try await call(request)
        let seconds = headers.first(name: "Upload-Limit")?.split(separator: "max-age=").last
        return (try decoded(bytes), seconds.flatMap { Int($0) }.map { .seconds($0) })
    }

    private func appending(to id: String, at offset: UInt64, isLast: Bool) -> HTTPClientRequest {
        var request = request(.PATCH, APIPath.upload(escaped(id)))
        request.headers.replaceOrAdd(name: "Content-Type", value: APIField.partialUpload)
        request.headers.replaceOrAdd(name: "Upload-Offset", value: "\(offset)")
        request.headers.replaceOrAdd(name: "Upload-Complete", value: isLast ? "?1" : "?0")
        return request
    }
}
