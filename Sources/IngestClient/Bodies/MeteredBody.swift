import FileImport

/// Counts the bytes of a body as the transport takes them.
final class MeteredBody: RequestBodySource {
    private let source: any RequestBodySource
    private let meter: ProgressMeter

    /// - Parameter offset: Position of the body's first byte in the upload.
    init(_ source: any RequestBodySource, at offset: UInt64, _ meter: ProgressMeter) {
        self.source = source
        self.meter = meter
        meter.byteCount = Int(offset)
    }

    func next() async throws -> TransferBuffer? {
        let piece = try await source.next()
        meter.add(piece?.byteCount ?? 0)
        return piece
    }
}
