import Multiformats
import NIOCore
import UploadService

/// A trustless gateway from the setting `pin.sources`. Nothing that it sends is trusted.
package protocol Gateway: Sendable {
    /// Its URL without credentials.
    var name: String { get }

    /// Requests the DAG below `cid` as a CAR, or only its block.
    func get(_ cid: CID, asArchive: Bool) async throws -> GatewayResponse
}

/// Releasing a response cancels its request.
///
/// `@unchecked Sendable`: one task receives it, and then one task at a time reads its body.
package struct GatewayResponse: @unchecked Sendable {
    let status: Int
    let retryAfter: Duration?
    /// The next piece of the body; `nil` at its end.
    let next: () async throws -> ByteBuffer?

    /// - Parameter explain: Translates an error of the body for the operator.
    package init<Body: AsyncSequence & Sendable>(
        status: Int, retryAfter: Duration?, body: Body,
        explain: @escaping (any Error) -> any Error
    ) where Body.Element == ByteBuffer {
        var pieces = body.makeAsyncIterator()
        self.status = status
        self.retryAfter = retryAfter
        next = {
            do {
                return try await pieces.next()
            } catch {
                throw explain(error)
            }
        }
    }
}
