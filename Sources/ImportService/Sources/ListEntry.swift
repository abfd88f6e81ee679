import Foundation
import IngestAPI
import NIOCore

/// A line of the body of `POST /imports`: a URL, and in a list an optional path and SHA-256.
struct ListEntry: Equatable {
    private static let pathByteLimit = 3072

    let url: SourceURL
    let object: SourceObject

    init(source text: String) throws {
        url = try SourceURL(text)
        object = SourceObject(name: [], url: text)
        guard !url.isWeb || !url.endsInSlash || url.withQuery != url.description else {
            throw ImportFailure(
                .badParameter, "\(url) names no file; import a directory's URLs with --urls")
        }
    }

    init(_ fields: ListFormat.Fields) throws {
        url = try SourceURL(fields.url)
        guard url.isWeb else { throw ImportFailure(.badParameter, "a list has only HTTP URLs") }
        var path = try DatasetPath(fields.path)
        if path.isRoot || path.endsInSlash {
            path.components = url.endsInSlash ? [] : path.components + url.components.suffix(1)
        }
        guard (1...Self.pathByteLimit).contains(path.bytes.count) else {
            throw ImportFailure(
                .badParameter, "\(url) needs a path of 1 to \(Self.pathByteLimit) bytes after it")
        }
        let sha256 = ListFormat.sha256(in: fields.sha256)
        guard fields.sha256.isEmpty || sha256 != nil else {
            throw ImportFailure(
                .badParameter, "a SHA-256 has 64 hexadecimal digits; quote a path that has spaces")
        }
        object = SourceObject(name: path.bytes, url: fields.url, sha256: sha256)
    }
}

/// Reads and checks the entries of a body as it arrives. Its errors never quote a line.
struct SourceLines {
    private static let lineByteLimit = 16 << 10

    private let isList: Bool
    private let permission: SourcePermission
    private let body: () async throws -> ByteBuffer?
    private var pending = ByteBuffer()
    private var format = ListFormat()
    private var (lineNumber, entryCount, hasEnded) = (0, 0, false)

    init(isList: Bool, permission: SourcePermission, body: @escaping () async throws -> ByteBuffer?)
    {
        (self.isList, self.permission, self.body) = (isList, permission, body)
    }

    mutating func next() async throws -> ListEntry? {
        while let bytes = try await nextLine() {
            do {
                guard bytes.count <= Self.lineByteLimit else {
                    throw ImportFailure(.badParameter, "it is longer than 16 KiB")
                }
                let text = String(decoding: bytes, as: UTF8.self)
                    .trimmingCharacters(in: CharacterSet(charactersIn: " \r\u{FEFF}"))
                if text.allSatisfy(\.isWhitespace) || format.isComment(text) { continue }
                guard String(validating: bytes, as: UTF8.self) != nil else {
                    throw ImportFailure(.badParameter, "it is not UTF-8; save the list as UTF-8")
                }
                entryCount += 1
                guard isList || entryCount == 1 else {
                    throw ImportFailure(.badParameter, "several URLs need urls=true")
                }
                guard
                    let entry = try isList
                        ? format.read(text).map(ListEntry.init) : ListEntry(source: text)
                else { continue }
                try permission.check(entry.url)
                return entry
            } catch let error as any CodedError where isList {
                throw ImportFailure(error.errorCode, "line \(lineNumber) of the list: \(error)")
            }
        }
        return nil
    }

    private mutating func nextLine() async throws -> [UInt8]? {
        lineNumber += 1
        while true {
            if let end = pending.readableBytesView.firstIndex(of: UInt8(ascii: "\n")) {
                defer { pending.moveReaderIndex(to: end + 1) }
                return Array(pending.readableBytesView[..<end])
            }
            if hasEnded || pending.readableBytes > Self.lineByteLimit {
                let rest = pending.readBytes(length: pending.readableBytes)
                return rest?.isEmpty == false ? rest : nil
            }
            pending.discardReadBytes()
            if let piece = try await body() {
                pending.writeImmutableBuffer(piece)
            } else {
                hasEnded = true
            }
        }
    }
}
