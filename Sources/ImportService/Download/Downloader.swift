import Unpacking

/// Downloads the plain files, parts and archives of one task.
struct Downloader: Sendable {
    /// How often an object is read from its start because it has changed, and because of a cut.
    private static let (changeLimit, cutLimit) = (4, 8)

    let source: any SourceReader
    let meter: TransferMeter
    let retryDelay: Duration

    var retries: SourceRetries { SourceRetries(delay: retryDelay, meter: meter) }

    /// Calls `body` again whenever the download must start over.
    func read<Value>(_ object: SourceObject, _ body: (inout ObjectDownload) async throws -> Value)
        async throws -> Value
    {
        var (findings, changeCount, cutCount) = (ObjectDownload.Findings(), 0, 0)
        while true {
            var wasCut = false
            do {
                var download = try await ObjectDownload(object, after: findings, by: self)
                defer { (findings, wasCut) = (download.findings, download.wasCut) }
                return try await body(&download)
            } catch {
                // A wrong range can break an archive before the end of its response exposes it.
                guard (error as? SourceFault)?.kind == .changed || error is UnpackError && wasCut
                else { throw error }
                if wasCut { cutCount += 1 } else { changeCount += 1 }
                guard changeCount < Self.changeLimit, cutCount < Self.cutLimit else { throw error }
            }
            try await meter.sleep(for: retryDelay * (changeCount + cutCount))
        }
    }

    /// Requests one byte.
    ///
    /// - Returns: `nil` unless the object can be read in ranges.
    func probe(_ object: SourceObject) async throws -> ObjectContent? {
        do {
            let opened = try await retries.run {
                try await source.open(object, range: 0..<1, of: nil)
            }
            guard opened.hasRanges else { return nil }
            // A connection is reused only after its response has been read.
            if try await opened.next()?.readableBytes == 1 { _ = try await opened.next() }
            return opened.content
        } catch is SourceFault {
            // A plain download reports whatever persists.
            return nil
        }
    }
}
