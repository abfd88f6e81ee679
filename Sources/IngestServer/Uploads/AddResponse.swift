import HTTPTypes
import Hummingbird
import IngestAPI
import NIOCore
import PeerRuntime
import UploadService

/// Drives a single-request upload and writes its response.
///
/// Reading the request never waits for writing the response, because many clients send the entire
/// body before they read anything.
struct AddResponse: Sendable {
    let upload: AddRequest
    let context: APIContext
    let driver: any ReplicatedState

    /// Whether the response may start while the request body is still arriving.
    ///
    /// nginx stops sending a body once the response starts, and does not always identify itself.
    /// By default it buffers requests and adds a Content-Length, so that header defers the response
    /// too. A request for progress overrides this, except on Kubo's route: Kubo requests progress
    /// by default, and sends no Content-Length itself.
    static func mayStartEarly(
        _ headers: HTTPFields, _ parameters: AddParameters, _ dialect: AnswerDialect
    ) -> Bool {
        guard parameters.streamsOutput, !ReverseProxy.isDetected(in: headers) else { return false }
        return headers[.contentLength] == nil || parameters.reportsProgress && dialect == .cluster
    }

    /// - Throws: An error that occurs before the response starts. A later error becomes the last
    ///   line and a trailer. Both abort the upload.
    func make(mayStartEarly: Bool) async throws -> Response {
        var isComplete = try await advance()
        while !isComplete, !mayStartEarly { isComplete = try await advance() }
        if isComplete, upload.lines.spool.isEmpty {
            return Response(status: .ok, body: ResponseBody(byteBuffer: upload.lines.tail))
        }
        let body = ResponseBody { [isComplete] writer in
            let problem = isComplete ? nil : try await completeUpload(writingTo: &writer)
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

    /// Runs the rest of the upload while sending its output. Returns the upload's error, if any.
    private func completeUpload(
        writingTo writer: inout any ResponseBodyWriter
    ) async throws -> Problem? {
        let (wakeUps, signal) = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))
        async let problem = completeUpload(signalling: signal)
        do {
            for await _ in wakeUps { try await drainSpool(to: &writer) }
        } catch {
            // Closing ends the request body. Cancelling would also interrupt the upload's cleanup.
            context.channel.close(promise: nil)
            _ = await problem
            throw error
        }
        return await problem
    }

    private func completeUpload(
        signalling signal: AsyncStream<Void>.Continuation
    ) async -> Problem? {
        defer { signal.finish() }
        do {
            repeat { signal.yield() } while try await !advance()
            return nil
        } catch {
            // The client may have to finish sending before it reads the error.
            context.discardBody()
            return await Problem(error).namingDisks(in: driver)
        }
    }

    private func drainSpool(to writer: inout any ResponseBodyWriter) async throws {
        while let part = try upload.lines.spool.take() { try await writer.write(part) }
    }
}
