import HTTPTypes
import Hummingbird
import IngestAPI
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import ShardReading

/// The query and the response of the routes that list unavailable files.
enum UnavailableFiles {
    /// Well below the timeouts of clients and proxies.
    private static let signInterval = Duration.seconds(10)

    static func check(_ query: [QueryItem], accepting names: [String]) throws {
        guard let unknown = query.first(where: { !names.contains($0.name) }) else { return }
        // Clients recognize this error by its wording, in `ErrorDocument.refuses`.
        throw Problem(
            .badParameter,
            "unknown parameter '\(unknown.name.prefix(40))'; use \(names.joined(separator: ", "))")
    }

    /// The peers and disks that the parameter `without` names.
    static func failedPeers(in call: APICall, _ driver: any ReplicatedState) async throws
        -> Set<PeerID>
    {
        let items = try call.query().filter { $0.name == "without" }
        var peers: Set<PeerID> = []
        for text in items.flatMap({ ($0.value ?? "").split(separator: ",") }) {
            let matches = try await driver.read { $0.failureCandidates(named: String(text)) }
            guard matches.count == 1 else {
                let cause =
                    matches.isEmpty
                    ? "is not a server, a disk or a zone of this cluster"
                    : "names several servers or disks"
                throw Problem(
                    .badParameter,
                    "without: '\(text.prefix(100))' \(cause); use an ID from `ingest-cli peers ls` "
                        + "or `ingest-cli \(call.token?.isRestricted == true ? "shards NAME" : "disks ls")`"
                )
            }
            peers.formUnion(matches[0])
        }
        return peers
    }

    /// Streams one line for each path that `list` reports.
    ///
    /// With `lost=true`, it omits those that may return, and sends empty lines during a long wait.
    static func response(
        to call: APICall, _ list: @escaping @Sendable (Outage.Report) async throws -> Void
    ) throws -> Response {
        let value = try call.query().last { $0.name == "lost" }.map { $0.value ?? "true" }
        guard let onlyLost = Bool(value ?? "false") else {
            throw Problem(.badParameter, "lost must be true or false")
        }
        let body = ResponseBody { writer in
            var output = writer
            do {
                var nextSign = ContinuousClock.now + signInterval
                let report = Outage.Report { found in
                    guard found.isLost || !onlyLost else { return }
                    let file = UnavailableFile(
                        path: String(decoding: found.path, as: UTF8.self),
                        cid: found.cid.description,
                        type: found.kind.rawValue, shards: found.shards.map(\.description),
                        lost: found.isLost)
                    try await output.write(
                        ByteBuffer(bytes: JSONBody.encode(file) + [UInt8(ascii: "\n")]))
                } progress: {
                    guard onlyLost, .now >= nextSign else { return }
                    nextSign = .now + signInterval
                    try await output.write(ByteBuffer(string: "\n"))
                }
                try await list(report)
            } catch {
                // The status has been sent. The last line gives the cause, and the response is truncated.
                let line = Problem(error).body(
                    dialect: .cluster, instance: nil, requestID: call.request.headers[.requestID])
                try await output.write(ByteBuffer(bytes: line + [UInt8(ascii: "\n")]))
                throw error
            }
            try await writer.finish(nil)
        }
        return Response(status: .ok, headers: [.contentType: "application/x-ndjson"], body: body)
    }
}
