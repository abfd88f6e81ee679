import Multiformats
import NIOCore
import S3Protocol
import Unpacking

/// One attempt to read an object or a range of it (RFC 9110, 14.4 and 15.3.7.3).
///
/// It joins the bytes of several responses only under a strong validator and a matching range, and
/// otherwise throws a fault of the kind `changed`. Bytes are valid only once `next` has returned `nil`.
struct ObjectDownload {
    /// What an attempt leaves for the next one.
    struct Findings {
        var keepsEncoding = false
        /// Where a body without a length has ended, although the listing had more.
        var shortByteCount: Int?
    }

    private static let decodedByteCount = 256 << 10

    private let object: SourceObject
    private let downloader: Downloader
    private let isWhole: Bool
    /// In the bytes as they are sent.
    private var position: Int
    private var end: Int?
    private var body: OpenedObject?
    private var hasEnded = false
    private var decoder: GzipInflater?
    private var undecoded = ByteBuffer()
    private var (hash, encodedHash): (Digest?, Digest?) = (nil, nil)
    private var md5: MD5?
    /// The first response, without its body.
    private(set) var head: OpenedObject
    private(set) var findings: Findings
    private(set) var wasCut = false

    /// Reads whatever version is current.
    init(_ object: SourceObject, after findings: Findings, by downloader: Downloader) async throws {
        let opened = try await downloader.retries.run {
            try await downloader.source.open(object, range: nil, of: nil)
        }
        guard opened.range.map({ $0.lowerBound == 0 && opened.content.byteCount != nil }) ?? true
        else { throw SourceFault(.permanent, "the server sent a range that was not requested") }
        (self.object, self.downloader, self.findings) = (object, downloader, findings)
        (isWhole, position, end) = (true, 0, opened.content.byteCount)
        (head, body) = (opened, opened)
        head.next = { nil }
        // Servers often label a compressed file as encoded.
        let isGzip = ["gzip", "x-gzip"].contains(opened.content.coding)
        if isGzip, !findings.keepsEncoding, !object.hasGzipName {
            decoder = GzipInflater(.paddedGzip)
        }
        if opened.content.md5 != nil { md5 = MD5() }
        if object.sha256 != nil {
            (hash, encodedHash) = (Digest(.sha256), decoder.map { _ in Digest(.sha256) })
        }
    }

    /// Reads a range of one version.
    init(
        _ object: SourceObject, range: Range<Int>, of content: ObjectContent,
        by downloader: Downloader
    ) async throws {
        (self.object, self.downloader, findings) = (object, downloader, Findings())
        (isWhole, position, end) = (false, range.lowerBound, range.upperBound)
        head = OpenedObject(content: content) { nil }
        var retries = downloader.retries
        while body == nil {
            do { body = try await reopen() } catch { try await retries.wait(after: error) }
        }
        head = body ?? head
        (head.content, head.next) = (content, { nil })
    }

    /// Of what `next` returns in all, if it is known or listed.
    var expectedByteCount: Int? {
        decoder == nil ? head.content.byteCount ?? (isListedVersion ? object.byteCount : nil) : nil
    }

    var isListedVersion: Bool {
        let content = head.content
        return content.version == object.version
            && (object.byteCount ?? content.byteCount) == content.byteCount ?? object.byteCount
    }

    /// Set if the content is stored in a coding that its name does not show.
    var warning: String? {
        guard let coding = head.content.coding, decoder == nil, !object.hasGzipName,
            object.sha256 == nil, position > 0
        else { return nil }
        return "it was stored as sent, with Content-Encoding: \(coding.prefix(32))"
    }

    /// - Returns: `nil` once all bytes have been returned and checked.
    mutating func next() async throws -> ByteBuffer? {
        if let piece = try await decoder == nil ? nextSent() : nextDecoded() {
            piece.withUnsafeReadableBytes {
                hash?.update($0)
                md5?.update($0)
            }
            return piece
        }
        if let found = md5.take().map({ Hexadecimal.text($0.digest) }), found != head.content.md5 {
            throw SourceFault(
                .changed,
                "its MD5 is \(found), not the one in its ETag; it is corrupt at the source. If the "
                    + "ETags of this source are no MD5s, import with --opaque-etags")
        }
        guard let digest = hash.take().map({ Hexadecimal.text($0.finish()) }),
            digest != object.sha256
        else { return nil }
        findings.keepsEncoding =
            encodedHash.take().map { Hexadecimal.text($0.finish()) } == object.sha256
        throw SourceFault(
            findings.keepsEncoding || wasCut ? .changed : .permanent,
            "its SHA-256 is \(digest), not the one in the list")
    }

    private mutating func nextDecoded() async throws -> ByteBuffer? {
        guard let decoder else { return nil }
        do {
            while true {
                try Task.checkCancellation()
                var piece = ByteBuffer()
                try piece.writeWithUnsafeMutableBytes(minimumWritableBytes: Self.decodedByteCount) {
                    space in
                    var count = 0
                    try undecoded.readWithUnsafeReadableBytes { bytes in
                        var input = bytes
                        count = try decoder.inflate(&input, into: space)
                        return bytes.count - input.count
                    }
                    return count
                }
                if piece.readableBytes > 0 { return piece }
                guard let sent = try await nextSent() else { break }
                sent.withUnsafeReadableBytes { encodedHash?.update($0) }
                undecoded = sent
            }
            if position > 0 { try decoder.finish() }
            return nil
        } catch let error as GzipError {
            findings.keepsEncoding = error == .notGzip
            let mayPass = findings.keepsEncoding || wasCut || !head.isDelimited
            throw SourceFault(mayPass ? .changed : .permanent, "\(error.withoutAdvice)")
        }
    }

    private mutating func nextSent() async throws -> ByteBuffer? {
        var retries = downloader.retries
        while true {
            do {
                return try await nextPiece()
            } catch let fault as SourceFault where fault.isOutage {
                (body, wasCut) = (nil, true)
                try await retries.wait(after: fault)
                // Only the end of a response shows that it had no more bytes than its range.
                guard head.content.isStrong, position != end else {
                    throw SourceFault(.changed, fault.description)
                }
            }
        }
    }

    private mutating func nextPiece() async throws -> ByteBuffer? {
        while !hasEnded {
            let current = if let body { body } else { try await reopen() }
            body = current
            let limit = current.range?.upperBound ?? current.content.byteCount
            guard let piece = try await downloader.meter.waiting(current.next) else {
                try checkEnd(of: current, at: limit)
                (body, hasEnded) = (nil, limit == nil || position == end)
                continue
            }
            try await downloader.meter.spend(piece.readableBytes)
            position += piece.readableBytes
            guard position <= limit ?? .max else { throw SourceFault.wrongRange }
            if piece.readableBytes > 0 { return piece }
        }
        return nil
    }

    private mutating func checkEnd(of response: OpenedObject, at limit: Int?) throws {
        let early = "the response ended early"
        if let limit, position < limit {
            throw response.isDelimited ? SourceFault.wrongRange : SourceFault(.temporary, early)
        }
        // Either the connection was cut or the listing is wrong. Only the latter repeats exactly.
        guard limit == nil, !response.isDelimited, isListedVersion,
            position < object.byteCount ?? 0,
            exchange(&findings.shortByteCount, with: position) != position
        else { return }
        wasCut = true
        throw SourceFault(.changed, early)
    }

    private mutating func reopen() async throws -> OpenedObject {
        let known = head.content
        guard known.isStrong else { throw SourceFault.wrongRange }
        let opened: OpenedObject
        do {
            opened = try await downloader.source.open(
                object, range: position..<(end ?? .max), of: known)
        } catch let fault as SourceFault
            where !fault.isOutage && [400, 405, 501].contains(fault.status)
        {
            throw SourceFault.wrongRange
        }
        guard opened.content.continues(known) else { throw SourceFault.changed }
        let total = known.byteCount ?? opened.content.byteCount
        guard let total, let range = opened.range ?? opened.content.byteCount.map({ 0..<$0 }),
            range.lowerBound == position, range.upperBound <= min(total, end ?? total)
        else { throw SourceFault.wrongRange }
        if isWhole { (end, head.content.byteCount) = (total, total) }
        return opened
    }
}

extension GzipError {
    fileprivate var withoutAdvice: Substring { description.prefix { $0 != ";" } }
}
