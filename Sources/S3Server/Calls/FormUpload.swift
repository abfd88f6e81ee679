import Hummingbird
import IngestServer
import NIOCore
import S3Protocol

/// The body of a `PostObject`, read as far as the start of its file. One task uses it.
final class FormUpload {
    let form: PostForm
    /// What the file cannot exceed; `nil` if the request has no `Content-Length`.
    let byteBound: Int?

    private var reader: Reader
    /// The content that arrived with the last field.
    private var pending: ByteBuffer?

    /// The fields have the signature, so their client is still anonymous and gets a deadline.
    init(_ http: Request, context: APIContext, services: ListenerServices) async throws {
        var reader = Reader(
            decoder: try FormDecoder(contentType: http.headers[.contentType]),
            pieces: services.body(of: http, context: context))
        do {
            (form, pending) = try await BodyBudget.shared.withDeadline(for: context, isStrict: true)
            {
                // A body that ends without a file throws.
                while true {
                    let content = try await reader.nextContent()
                    if let form = reader.decoder.form { return (form, content) }
                }
            }
        } catch is BodyBudget.Overdue {
            throw S3Error(.requestTimeout, "the fields of the form did not arrive in time; retry")
        }
        byteBound = http.headers[.contentLength].flatMap { Int($0) }.map {
            max(0, $0 - reader.decoder.fileOffset)
        }
        self.reader = reader
    }

    /// Passes on the file's content, and then reads the rest of the form.
    func readFile(ofSizeIn allowed: ClosedRange<Int>, into take: FileImporter.Sink) async throws {
        var byteCount = 0
        while let content = pending {
            byteCount += content.readableBytes
            guard byteCount <= allowed.upperBound else {
                throw S3Error(
                    .entityTooLarge, "the form allows a file of at most \(allowed.upperBound) bytes"
                )
            }
            if content.readableBytes > 0 { try await take(content) }
            pending = try await reader.nextContent()
        }
        guard byteCount >= allowed.lowerBound else {
            throw S3Error(
                .entityTooSmall,
                "the file has \(byteCount) bytes; the form requires \(allowed.lowerBound)")
        }
    }

    private struct Reader {
        var decoder: FormDecoder
        var pieces: BodyPieces

        /// The part of the file in the next piece; `nil` at the end of a complete form.
        mutating func nextContent() async throws -> ByteBuffer? {
            guard let piece = try await pieces.next() else {
                try decoder.finish()
                return nil
            }
            var content = ByteBuffer()
            try piece.withUnsafeReadableBytes { bytes in
                try decoder.decode(bytes) { content.writeBytes($0) }
            }
            return content
        }
    }
}
