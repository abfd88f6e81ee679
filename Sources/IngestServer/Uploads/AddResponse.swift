import HTTPTypes
import Hummingbird
import IngestAPI
import NIOCore
import PeerRuntime
import Pinset
import UploadService

/// Drives a single-request upload and writes its response.
///
/// Reading the request never waits for writing the response, because many clients send the entire
/// body before they read anything.
struct AddResponse: Sendable {
    /// Keeps a client's read timeout from expiring during a slow body or a long commit.
    private static let progressInterval = Duration.seconds(15)

    let upload: AddRequest
    let context: APIContext
    let refusals: RefusalDetails
    let actor: AuditActor
    let repeatsProgress: Bool

    /// Whether the response may start while the request body is still arriving.
    ///
    /// Many clients stop sending once the response starts, so the request must ask for it, except
    /// on Kubo's route. nginx stops too, and does not always identify itself. By default it buffers
    /// requests and adds a Content-Length, so that header defers the response. A request for
    /// progress overrides this, except on Kubo's route: Kubo requests progress by default, and
    /// sends no Content-Length itself.
    static func mayStartEarly(
        _ headers: HTTPFields, _ parameters: AddParameters, _ dialect: AnswerDialect,
        query: [QueryItem] = []
    ) -> Bool {
        guard parameters.streamsOutput, !ReverseProxy.isDetected(in: headers) else { return false }
        if parameters.reportsProgress, dialect == .cluster { return true }
        let isRequested = query.contains { $0.name == "stream-channels" && $0.value != "" }
        return headers[.contentLength] == nil && (isRequested || dialect == .kubo)
    }

    /// - Throws: An error that occurs before the response starts. A later error becomes the last
    ///   line and a trailer. Both abort the upload.
    func make(mayStartEarly: Bool) async throws -> Response {
        guard mayStartEarly else {
            while try await !advance() {}
            return completeResponse()
        }
        let (wakeUps, signal) = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))
        // Unstructured, because it continues after the handler has returned. The response's writer
        // awaits it. If that never runs, the connection has closed, which ends the upload.
        let receiving = Task { try await receive(signalling: signal) }
        guard await wakeUps.first(where: { true }) != nil else {
            try await outcome(of: receiving).get()
            return completeResponse()
        }
        return streamedResponse { writer in
            do {
                try await drainSpool(to: &writer)
                for await _ in wakeUps { try await drainSpool(to: &writer) }
            } catch {
                // Closing ends the request body. Cancelling would also interrupt the upload's cleanup.
                context.channel.close(promise: nil)
                _ = await outcome(of: receiving)
                throw error
            }
            guard case .failure(let error) = await outcome(of: receiving) else { return nil }
            return await refusals.problem(error, for: actor)
        }
    }

    private func outcome(of task: Task<Void, any Error>) async -> Result<Void, any Error> {
        await withTaskCancellationHandler {
            await task.result
        } onCancel: {
            task.cancel()
        }
    }

    private func completeResponse() -> Response {
        guard upload.lines.spool.isEmpty else { return streamedResponse { _ in nil } }
        return Response(status: .ok, body: ResponseBody(byteBuffer: upload.lines.tail))
    }

    /// - Parameter awaitUpload: Returns the upload's error, if any.
    private func streamedResponse(
        _ awaitUpload: @escaping @Sendable (inout any ResponseBodyWriter) async throws -> Problem?
    ) -> Response {
        let body = ResponseBody { writer in
            let problem = try await awaitUpload(&writer)
            if let problem { upload.lines.closeWith(problem) }
            try await drainSpool(to: &writer)
            try await writer.write(upload.lines.tail)
            try await writer.finish(
                problem.map { [.streamError: Redaction.redact($0.headerText)] })
        }
        return Response(status: .ok, headers: [.trailer: "X-Stream-Error"], body: body)
            .paced(on: context.channel)
    }

    /// Runs the upload until it has spooled more output (false) or is committed (true).
    private func advance() async throws -> Bool {
        if try await upload.advance() { return true }
        do {
            try upload.lines.flush()
            return false
        } catch {
            await upload.abort(error)
            throw error
        }
    }

    /// Runs the upload to its end, and signals each new output.
    private func receive(signalling signal: AsyncStream<Void>.Continuation) async throws {
        defer { signal.finish() }
        // Its error needs no handling: the upload's own lines meet the same spool.
        async let _: Void = repeatProgress(signalling: signal)
        do {
            while try await !advance() { signal.yield() }
        } catch {
            // The client may have to finish sending before it reads the error.
            context.discardBody()
            throw error
        }
    }

    private func repeatProgress(signalling signal: AsyncStream<Void>.Continuation) async throws {
        while repeatsProgress {
            try await Task.sleep(for: Self.progressInterval)
            try upload.lines.repeatProgress()
            signal.yield()
        }
    }

    private func drainSpool(to writer: inout any ResponseBodyWriter) async throws {
        while let part = try upload.lines.spool.take() { try await writer.write(part) }
    }
}
