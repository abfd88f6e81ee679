import NIOCore
import NIOHTTP1
import PeerRuntime

/// One HTTP/1.1 request to a peer port, with its limits.
struct PeerCall: Sendable {
    /// Stores the next part of a long response. The connection reads no more until it returns.
    typealias Sink = @Sendable (ByteBuffer, _ offset: Int) async throws -> Void

    var head: HTTPRequestHead
    private(set) var body: PieceQueue?
    /// For the response's head, from the start of the call.
    var timeout: Duration
    /// The longest wait for the next piece of `body` or of the response. A write that the peer does not
    /// accept has no limit, because a slow peer looks the same. `nil` if the caller sets the pace.
    var stallTimeout: Duration? = .seconds(30)
    var responseByteLimit: Int
    /// Receives the body of a response with status 200, which then has no limit.
    var sink: Sink?

    init(_ method: HTTPMethod, _ target: String, timeout: Duration, responseByteLimit: Int) {
        head = HTTPRequestHead(version: .http1_1, method: method, uri: target)
        if [.POST, .PUT, .PATCH].contains(method) {
            head.headers.add(name: "content-length", value: "0")
        }
        self.timeout = timeout
        self.responseByteLimit = responseByteLimit
    }

    init(_ message: PeerRequest, timeout: Duration, responseByteLimit: Int) {
        self.init(
            HTTPMethod(rawValue: message.method), message.target, timeout: timeout,
            responseByteLimit: responseByteLimit)
    }

    /// - Parameter byteCount: `nil` sends the body in chunks.
    mutating func setBody(_ pieces: PieceQueue, byteCount: Int?) {
        body = pieces
        head.headers.remove(name: "content-length")
        if let byteCount {
            head.headers.add(name: "content-length", value: "\(byteCount)")
        } else {
            head.headers.add(name: "transfer-encoding", value: "chunked")
        }
    }

    mutating func setBody(_ bytes: ByteBuffer) {
        setBody(PieceQueue([bytes]), byteCount: bytes.readableBytes)
    }
}

/// A peer's complete response, whatever its status is.
package struct PeerResponse: Sendable {
    package let status: Int
    package let headers: HTTPHeaders
    package let body: ByteBuffer
}

/// A failure of the connection that has no error of the system.
enum PeerCallError: Error, Equatable, CustomStringConvertible {
    case connectTimeout
    case responseTimeout
    case stalled
    case closed
    /// The peer had closed an idle connection, and nothing was sent on it.
    case stale
    case markedDown
    case responseTooLong(limit: Int)

    var description: String {
        switch self {
        case .connectTimeout: "the connection attempt timed out"
        case .responseTimeout, .stalled: "the request timed out"
        case .closed, .stale: "the connection was closed"
        case .markedDown: "it is marked down"
        case .responseTooLong(let limit): "its response exceeds \(limit) bytes"
        }
    }
}
