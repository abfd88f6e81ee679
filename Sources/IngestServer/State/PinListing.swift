import HTTPTypes
import Hummingbird
import IngestAPI
import NIOCore
import PeerRuntime
import Pinset

/// Lists pins as JSON lines, in slices so that the log never waits long.
package struct PinListing<Line: Encodable & Sendable>: Sendable {
    private static var pinsPerRead: Int { 256 }

    let driver: any ReplicatedState
    let query: ListQuery
    /// Lines that precede the first page.
    package var prefix: [Line] = []
    /// Returns `nil` to omit the pin.
    let describe: @Sendable (PinRecord, PinsetState) -> Line?

    package init(
        driver: any ReplicatedState, query: ListQuery, prefix: [Line] = [],
        describe: @escaping @Sendable (PinRecord, PinsetState) -> Line?
    ) {
        self.driver = driver
        self.query = query
        self.prefix = prefix
        self.describe = describe
    }

    /// With `limit`, one page and its cursor. Otherwise the entire list, because ipfs-cluster's
    /// clients ignore cursors. An error in a streamed list aborts the connection.
    package func response(on context: APIContext) async throws -> Response {
        let first = try await page(
            after: query.after, limit: query.hasLimit ? query.limit : Self.pinsPerRead)
        let lines = (query.after == nil ? prefix : []) + first.lines
        guard !query.hasLimit, first.next != nil else {
            var response = try Response.lines(lines)
            response.headers[.nextPage] = first.next?.description
            return response
        }
        let body = ResponseBody { writer in
            try await writer.write(ByteBuffer(jsonLines: lines))
            var next = first.next
            while next != nil {
                let slice = try await page(after: next, limit: Self.pinsPerRead)
                if !slice.lines.isEmpty {
                    try await writer.write(ByteBuffer(jsonLines: slice.lines))
                }
                next = slice.next
            }
            try await writer.finish(nil)
        }
        return Response(status: .ok, headers: [.contentType: APIField.jsonLines], body: body)
            .paced(on: context.channel)
    }

    private func page(after cursor: PinCursor?, limit: Int) async throws -> (
        lines: [Line], next: PinCursor?
    ) {
        var slice = query
        slice.after = cursor
        var lines: [Line] = []
        repeat {
            try Task.checkCancellation()
            slice.limit = min(Self.pinsPerRead, limit - lines.count)
            let (found, next) = try await driver.read { [slice] state -> ([Line], PinCursor?) in
                let page = slice.page(in: state)
                return (page.pins.compactMap { describe($0, state) }, page.next)
            }
            lines += found
            slice.after = next
        } while slice.after != nil && lines.count < limit
        return (lines, slice.after)
    }
}
