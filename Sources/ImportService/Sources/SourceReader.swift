import AsyncSupport
import Importer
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
}

/// The response to a request for an object's content.
struct OpenedObject {
    /// Of the whole object.
    var byteCount: Int?
    var version: String?
    /// Where the body begins. A server without ranges begins at 0.
    var offset = 0
    var metadata = EntryMetadata.none
    /// What S3 stores about it.
    var attributes: [String: String] = [:]
    /// Returns the next piece of the body, or `nil` at its end.
    var next: () async throws -> ByteBuffer?
}

/// One kind of source. Its methods throw `SourceFault` for what concerns only one request.
protocol SourceReader: Sendable {
    /// In any order.
    func list(_ emit: (ListedItem) throws -> Void) async throws

    /// - Parameters:
    ///   - range: `nil` for all of it. An upper bound of `Int.max` stands for the end.
    ///   - version: What the object must have. The caller checks it too.
    func open(_ object: SourceObject, range: Range<Int>?, version: String?) async throws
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

    let kind: Kind
    let description: String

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

    init(delay: Duration) { backoff = Backoff(first: delay, limit: delay * 32) }

    /// - Throws: The error, unless another attempt may succeed.
    mutating func wait(after error: any Error) async throws {
        try Task.checkCancellation()
        guard let fault = error as? SourceFault, fault.isOutage else { throw error }
        var random = SystemRandomNumberGenerator()
        var delay = backoff.next(using: &random)
        if case .throttled(let pause) = fault.kind {
            throttleCount += 1
            delay = max(delay, min(pause ?? .zero, Self.longestPause))
        } else {
            failureCount += 1
        }
        guard failureCount < Self.failureLimit, throttleCount < Self.throttleLimit else {
            throw fault
        }
        try await Task.sleep(for: delay)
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
