import AsyncSupport
import HTTPTypes
import Hummingbird
import IngestAPI
import Multiformats
import NIOCore
import PeerRuntime
import Pinset
import ServiceLifecycle
import ShardPlanner
import Telemetry
import UploadService

/// Plans, receives and lists uploads.
struct UploadRoutes: Sendable {
    /// A stopping daemon then cuts a request that can resume, and keeps what it has received.
    private static let shutdownDelay = TimeAmount.seconds(3)

    let uploads: OpenUploads
    let maker: UploadMaker
    let slots: UploadSlots
    let admission: WriteAdmission
    let metrics: DaemonMetrics
    let monitor: HealthMonitor
    let refusals: RefusalDetails

    private var driver: any ReplicatedState { maker.peer.driver }

    var routes: [Route] { singleRequestRoutes + resumableRoutes + BaseRoutes(maker: maker).routes }

    private var singleRequestRoutes: [Route] {
        let add = AddRoute(maker: maker, slots: slots, metrics: metrics, refusals: refusals)
        let toPath = [HTTPRequest.Method.post, .put].map { method in
            Route(
                method, "/add/{name}/{path*}", scopes: [.ingest], freshness: .local,
                traits: [.audited, .beginsUpload, .filtersByToken]
            ) {
                try await add.respond(to: $0, dialect: .cluster)
            }.honouring(.file)
        }
        return toPath + [
            Route(
                .get, "/add/{name}/{path*}", scopes: [.read], freshness: .local,
                traits: .filtersByToken
            ) {
                try ReadLocation.redirect($0)
            },
            Route(
                .post, "/add", scopes: [.ingest], freshness: .local,
                traits: [.audited, .beginsUpload, .filtersByToken]
            ) {
                try await add.respond(to: $0, dialect: .cluster)
            }.honouring(.tree),
            Route(
                .post, "/api/v0/add", scopes: [.ingest], freshness: .local,
                traits: [.audited, .beginsUpload, .kuboErrors, .filtersByToken]
            ) {
                try await add.respond(to: $0, dialect: .kubo)
            }.honouring(.tree),
            Route(
                .post, "/api/v0/dag/import", scopes: [.ingest], freshness: .local,
                traits: [.audited, .beginsUpload, .kuboErrors, .filtersByToken]
            ) {
                try await add.importDAG($0)
            }.honouring(.tree),
            Route(
                .post, "/plans", scopes: [.read, .ingest], freshness: .local,
                traits: .filtersByToken
            ) { call in
                try await call.withBody { body in
                    let route = PlanRoute(maker: maker, monitor: monitor)
                    return try .json(await route.plan(body, call.query(), for: call.token))
                }
            }.honouring(.ifVersion),
        ]
    }

    private var resumableRoutes: [Route] {
        let resumable = UploadsRoute(
            uploads: uploads, maker: maker, slots: slots, admission: admission, metrics: metrics)
        return [
            Route(.get, "/uploads", scopes: [.read, .ingest], traits: .filtersByToken) {
                try .lines(await openUploads(for: $0.token))
            },
            Route(
                .post, "/uploads", scopes: [.ingest], freshness: .local,
                traits: [.audited, .beginsUpload, .forwardable, .filtersByToken]
            ) {
                try await resumable.open($0)
            }.honouring(.opening),
            Route(.options, "/uploads", scopes: [.read, .ingest], traits: .filtersByToken) { _ in
                try await resumable.limits()
            },
            Route(
                .get, "/uploads/{id}", scopes: [.read, .ingest],
                traits: [.forwardable, .filtersByToken]
            ) { call in
                let status = try await upload(call.argument, for: call.token)
                let renewed = try await resumable.renewal(call)
                if !call.isForwarded,
                    let response = try await resumable.toldElsewhere(
                        call.request, call.argument, call.context)
                {
                    return response
                }
                var response = try Response.json(status)
                if let offset = status.offset, status.state != .aborted {
                    response.headers[.uploadOffset] = "\(offset)"
                    response.headers[.uploadComplete] = status.state == .open ? "?0" : "?1"
                    response.headers[.cacheControl] = "no-store"
                }
                if let renewed, let seconds = try await uploads.renewLease(of: renewed) {
                    response.headers[.uploadLimit] = UploadDialect.limitText(seconds)
                }
                return response
            },
            Route(
                .get, "/uploads/{id}/blocks", scopes: [.ingest], availability: .whenReady,
                traits: .filtersByToken
            ) {
                try await resumable.sealedBlocks($0)
            },
            Route(
                .post, "/uploads/{id}/blocks", scopes: [.ingest], freshness: .current,
                traits: [.audited, .filtersByToken]
            ) {
                try await resumable.releaseShards($0)
            },
            // An offset query interrupts the request in progress and reopens the upload.
            Route(
                .head, "/uploads/{id}", scopes: [.ingest], availability: .whenReady,
                traits: [.forwardable, .filtersByToken]
            ) {
                try await resumable.describe($0)
            },
            Route(
                .patch, "/uploads/{id}", scopes: [.ingest],
                traits: [.audited, .forwardable, .filtersByToken]
            ) { call in
                try await withGracefulShutdownHandler {
                    try await resumable.append(call)
                } onGracefulShutdown: { [channel = call.context.channel] in
                    channel.eventLoop.scheduleTask(in: Self.shutdownDelay) {
                        channel.close(promise: nil)
                    }
                }
            }.honouring(.append),
            Route(
                .delete, "/uploads/{id}", scopes: [.ingest], freshness: .current,
                traits: [.audited, .forwardable, .filtersByToken]
            ) {
                try await resumable.abort($0)
            },
            Route(
                .options, "/uploads/{id}", scopes: [.read, .ingest], traits: .filtersByToken,
                label: "/uploads"
            ) { _ in
                try await resumable.limits()
            },
        ]
    }

    private func upload(_ text: String, for token: TokenRecord?) async throws -> UploadStatus {
        let found: (UploadRecord, UploadStatus)? =
            try await driver.read { state in
                UploadID(text).flatMap(state.upload).map { ($0, UploadStatus($0, in: state)) }
            }
        guard let (record, known) = found, token?.maySee(record.options) != false
        else {
            throw Problem(
                .uploadNotFound,
                "upload '\(text.prefix(64))' does not exist, or its record has expired; "
                    + "start it again")
        }
        var status = try await addingOffset(to: known, of: record.id)
        let receivers = try await driver.read { UploadActivities.receivers(of: record, in: $0) }
        monitor.localUploadActivities.describe(receivers, in: &status)
        status.dataset = try await driver.read { $0.addedVersion(of: record.id) }
        status.warning = try await driver.read { $0.warning(ofUpload: record.id, for: token) }
        return status
    }

    private func openUploads(for token: TokenRecord?) async throws -> [UploadStatus] {
        let found = try await driver.read { state in
            state.allOpenUploads.filter {
                !$0.isInternal && $0.successor == nil && $0.leader == nil
                    && token?.maySee($0.options) != false
            }
            .map {
                (
                    id: $0.id, status: UploadStatus($0, in: state),
                    receivers: UploadActivities.receivers(of: $0, in: state)
                )
            }
        }
        var activities = monitor.localUploadActivities
        let receivers = found.filter { $0.status.waiting == nil }.flatMap(\.receivers)
        if receivers.contains(where: { $0.options.coordinator != monitor.localID }) {
            activities = try await monitor.uploadActivities()
        }
        var answers: [UploadStatus] = []
        for upload in found {
            var status = try await addingOffset(to: upload.status, of: upload.id)
            activities.describe(upload.receivers, in: &status)
            answers.append(status)
        }
        return answers
    }

    private func addingOffset(to known: UploadStatus, of id: UploadID) async throws -> UploadStatus
    {
        var status = known
        status.offset = await uploads.offset(of: id).map { UInt64($0) }
        if let streamed = try await streamedByteCount(of: id) {
            status.offset = (status.offset ?? 0) + UInt64(streamed)
        }
        status.commit = await uploads.commitProgress(of: id)
        status.received = slots.receivedByteCount(of: id).map { UInt64($0) }
        return status
    }

    /// What the streams of an upload have stored; `nil` if it has none. Of a stream on another
    /// peer, only the sealed shards count.
    private func streamedByteCount(of id: UploadID) async throws -> Int? {
        let streams = try await driver.read { state in
            state.streams(of: id).map { ($0.id, state.progress(of: $0.id)?.sealedPayloadByteCount) }
        }
        var total = 0
        for (stream, sealed) in streams { total += await uploads.offset(of: stream) ?? sealed ?? 0 }
        return streams.isEmpty ? nil : total
    }
}
