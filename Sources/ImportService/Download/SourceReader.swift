import AsyncSupport
import Importer
import IngestAPI
import NIOCore

/// A file, directory or symlink of a source.
struct SourceObject: Equatable, Sendable {
    /// Its path below the source. Empty if it is the source itself.
    var name: [UInt8]
    var kind = EntryKind.file
    /// Where a list says it is, with any credentials.
    var url: String?
    var sha256: String?
    var byteCount: Int?
    /// Changes with the content, like an ETag; `nil` if the source has no such thing.
    var version: String?
    /// Changes also with the attributes, the inode or the final URL. Only listings compare it.
    var revision: String?
    /// As release 0.4.0 has spelled the version. Only listings have it.
    var formerVersion: String?
    /// Whether an equal version and revision promise equal bytes. Only listings have it.
    var isProven = true
    /// It is a symlink to something outside the source. Only listings have it.
    var leavesTree = false
    /// Its name in the dataset says that it is compressed, so a content coding is not decoded.
    var hasGzipName = false
    var acceptsRanges = false
    /// Only a mounted directory has any.
    var metadata = EntryMetadata.none
}

/// What a listing finds.
enum ListedItem: Sendable {
    case object(SourceObject)
    /// - Parameter hidesOthers: The listing is incomplete because of it.
    case failure(name: [UInt8], reason: String, hidesOthers: Bool)
    case skipped(name: [UInt8], reason: String)
    /// Left out as if it were ignored.
    case omitted(name: [UInt8])
    /// It was removed or renamed during the listing.
    case vanished(name: [UInt8])
    /// It changed before it was listed, so an entry may have moved to one that was listed earlier.
    case changedDirectory(name: [UInt8])
    /// The empty directory that a Btrfs snapshot has in place of a nested subvolume.
    case omittedSubvolume(name: [UInt8])
}

/// What identifies one body of an object.
struct ObjectContent: Sendable {
    var version: String?
    /// Whether an equal version promises equal bytes.
    var isStrong = false
    /// Of the whole object, as it is sent.
    var byteCount: Int?
    /// The content coding of a URL's body. That of an S3 object is only an attribute.
    var coding: String?
    /// The target of a redirect, with its signature.
    var location: SourceURL?
    /// What the source says is the MD5 of the whole object.
    var md5: String?

    /// Whether bytes of both may be joined.
    func continues(_ other: ObjectContent) -> Bool {
        isStrong && other.isStrong && (version, coding) == (other.version, other.coding)
            && (byteCount ?? other.byteCount) == other.byteCount ?? byteCount
    }
}

/// The response to a request for an object's content.
struct OpenedObject {
    typealias Attributes = (values: [String: String], warning: String?)

    var content: ObjectContent
    /// `nil` if the body is the whole object.
    var range: Range<Int>?
    /// False if only the end of the connection ends the body.
    var isDelimited = true
    var metadata = EntryMetadata.none
    /// What S3 stores about it. It may send a request, so call it after the body has ended.
    var loadAttributes: (() async throws -> Attributes)?
    /// Returns the next piece of the body, or `nil` at its end.
    var next: () async throws -> ByteBuffer?

    init(content: ObjectContent, next: @escaping () async throws -> ByteBuffer?) {
        (self.content, self.next) = (content, next)
    }

    /// For the response to a request for the first byte.
    var hasRanges: Bool {
        range == 0..<1 && content.isStrong && content.byteCount != nil && content.coding == nil
    }
}

/// One kind of source. Its methods throw `SourceFault` for what concerns only one request.
protocol SourceReader: Sendable {
    /// In any order.
    func list(_ emit: (ListedItem) throws -> Void) async throws

    /// - Parameters:
    ///   - range: `nil` for all of it. An upper bound of `Int.max` stands for the end.
    ///   - known: What the object must be. The caller checks it too.
    func open(_ object: SourceObject, range: Range<Int>?, of known: ObjectContent?) async throws
        -> OpenedObject
}

/// A request to a source has failed. The reason has no credentials.
struct SourceFault: Error, CustomStringConvertible {
    enum Kind: Equatable {
        case permanent, temporary
        /// The source has asked for a pause, of this length if it says so.
        case throttled(Duration?)
        /// The object must be read again from its start.
        case changed
    }

    static let changed = SourceFault(.changed, "it keeps changing while it is being read")

    static let wrongRange = SourceFault(.changed, "the server did not send the requested range")
    /// So many objects in a row without a usable response mean that the source is down.
    static let outageLimit = 16

    var kind: Kind
    let description: String
    /// Of the response, if there was one.
    var status: UInt?
    var (isTimeout, isRefusal) = (false, false)
    /// Other requests of this peer may have caused it, so it does not count as an attempt.
    var isCrowded = false

    init(_ kind: Kind, _ description: String) {
        self.kind = kind
        self.description = description
    }

    /// Whether it may concern the whole source.
    var isOutage: Bool { kind != .permanent && kind != .changed }
}

/// Counts the failures of one request, and waits between its attempts.
struct SourceRetries {
    private static let failureLimit = 7
    private static let throttleLimit = 24
    private static let longestPause = Duration.seconds(600)

    private var backoff: Backoff
    private var (failureCount, throttleCount) = (0, 0)

    private let meter: TransferMeter

    init(delay: Duration, meter: TransferMeter) {
        (backoff, self.meter) = (Backoff(first: delay, limit: delay * 32), meter)
    }

    /// - Throws: The error, unless another attempt may succeed.
    mutating func wait(after error: any Error) async throws {
        try Task.checkCancellation()
        guard let fault = error as? SourceFault, fault.isOutage else { throw error }
        var random = SystemRandomNumberGenerator()
        var delay = backoff.next(using: &random)
        if case .throttled(let pause) = fault.kind {
            if !fault.isCrowded { throttleCount += 1 }
            delay = max(delay, min(pause ?? .zero, Self.longestPause))
            if !fault.isCrowded { meter.noteThrottle(fault.description, for: delay) }
        } else {
            failureCount += 1
        }
        guard failureCount < Self.failureLimit, throttleCount < Self.throttleLimit else {
            throw fault
        }
        try await meter.sleep(for: delay)
    }

    /// Repeats an optional request only while the source asks for short pauses.
    func whileThrottled<Value>(_ request: () async throws -> Value) async throws -> Value {
        var retries = self
        while true {
            do {
                return try await request()
            } catch let fault as SourceFault {
                guard case .throttled(let pause) = fault.kind, pause ?? .zero <= .seconds(60) else {
                    throw fault
                }
                try await retries.wait(after: fault)
            }
        }
    }

    func run<Value>(_ request: () async throws -> Value) async throws -> Value {
        var retries = self
        while true {
            do {
                return try await request()
            } catch {
                try await retries.wait(after: error)
            }
        }
    }
}
