import FileImport
import Importer
import IngestAPI
import Multiformats

/// The requests that begin an upload. A key makes the service recognize a repeated one.
extension UploadContext {
    /// The lease of an upload that no rerun could find. Its input may pause for a long time.
    private static let unsavedLease = Duration.seconds(86_400)

    static func makeIdempotencyKey() -> String {
        "\(UInt64.random(in: 0 ... .max))-\(UInt64.random(in: 0 ... .max))"
    }

    /// - Parameters:
    ///   - byteCount: What the service checks its free space against.
    ///   - blockCount: What it checks its scratch space against.
    ///   - isSaved: Whether a rerun could find the upload.
    /// - Returns: The upload's ID.
    func openUpload(
        _ parameters: AddParameters, byteCount: Int?, blockCount: Int?,
        continuing predecessor: Predecessor?, isSaved: Bool
    ) async throws -> String {
        var parameters = parameters
        parameters.terms.areNew = predecessor?.passesOnTerms == false
        let key = Self.makeIdempotencyKey()
        let opening = { @Sendable [client, parameters, notify] in
            try await client.openUpload(
                parameters, byteCount: byteCount, lease: isSaved ? nil : Self.unsavedLease,
                key: key, continuing: predecessor?.upload, blockCount: blockCount,
                warn: { notify("warning: \($0)") })
        }
        var retries = retries
        // The service reads the index of each inherited shard first.
        if isResumable { retries.patience += .milliseconds(20) * (predecessor?.shardCount ?? 0) }
        return try await retries.run { try await Self.finishing(opening) }
    }

    /// Sends the CAR of a plan without streams, as the only file of a form.
    ///
    /// - Returns: `nil` if the request is too large for a proxy.
    func commitInOneRequest(_ plan: VersionPlan, _ parameters: AddParameters)
        async throws -> AddedOutput?
    {
        var form = MultipartWriter(seed: (.random(in: 0 ... .max), .random(in: 0 ... .max)))
        var (head, end) = ([UInt8](), [UInt8]())
        let path = try ImportPath(components: [Array("upload.car".utf8)])
        form.appendHead(of: UploadEntry(kind: .file, path: path), to: &head)
        form.appendEnd(to: &end)
        head += CARHeader(roots: plan.content.roots).encoded
        let unit = plan.rest.newest
        let pieces = [TransferBuffer(copying: head)] + unit.pieces + [TransferBuffer(copying: end)]
        let byteCount = head.count + unit.byteCount + end.count
        guard byteCount <= sizeLimit.byteCount ?? .max else { return nil }
        let key = Self.makeIdempotencyKey()
        do {
            var response = try await UnitsInFlight.sampling(unit, client) { progress in
                try await retrying {
                    let body = UnitBody(pieces, in: 0..<byteCount, progress: progress)
                    return try await client.add(
                        parameters, contentType: form.contentType, byteCount: UInt64(byteCount),
                        key: key, body: Throttle.body(body, pace))
                }
            }
            // The response to a repeated put does not describe its entry again.
            if response.edit?.entry == nil { response.edit?.entry = "\(plan.root.cid)" }
            return response
        } catch ClientError.bodyTooLarge {
            // If the limit cannot go lower, the upload that follows reports the same error.
            _ = sizeLimit.lower(below: UInt64(byteCount))
            return nil
        } catch is CancellationError {
            throw UploadInterruption.outcomeUnknown
        }
    }

    /// Lets a request complete although this task is cancelled, unless that takes long. Otherwise
    /// the client would not know of an upload that it has opened.
    private static func finishing<Result: Sendable>(
        _ body: @escaping @Sendable () async throws -> Result
    ) async throws -> Result {
        let task = Task { try await body() }
        return try await withTaskCancellationHandler {
            try await task.value
        } onCancel: {
            Task {
                try await Task.sleep(for: .seconds(3))
                task.cancel()
            }
        }
    }
}
