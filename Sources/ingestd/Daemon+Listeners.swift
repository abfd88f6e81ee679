import ClusterCore
import Hummingbird
import HummingbirdCore
import IPFSServer
import IngestServer
import Logging
import NIOCore
import S3Server
import ServiceLifecycle

extension Daemon {
    /// The listeners for clients. They start in order once `ready` finishes, so all are bound
    /// when the main one logs its address.
    func clientServers(after ready: AsyncStream<Void>) throws -> [any Service] {
        var (services, previous) = ([any Service](), ready)
        func add<Responder: HTTPResponder>(
            _ listener: Listener, _ responder: Responder, server: HTTPServerBuilder,
            whenBound: @escaping @Sendable (Int) -> Void = { _ in }
        ) where Responder.Context == APIContext {
            let bound = AsyncStream.makeStream(of: Void.self)
            let service = listener.service(responder, server: server) { [log] address in
                whenBound(address?.port ?? listener.port)
                let text = address?.description ?? "?"
                if listener.setting.name == Setting.listen.name {
                    log.notice("listening", metadata: ["address": "\(text)"])
                    ServiceManager.notifyReady(log: log)
                } else {
                    log.notice("listener started", metadata: [listener.setting.name: "\(text)"])
                }
                bound.continuation.finish()
            }
            services.append(WaitingService(until: previous, then: service))
            previous = bound.stream
        }
        if let gateway = configuration.gateway {
            add(
                Listener(host: gateway.host, port: gateway.port, setting: .gatewayListen),
                GatewayResponder(
                    peer: peer, reader: reader, address: gateway.address,
                    requestRate: configuration.requestRate, listing: configuration.listing),
                server: try .gateway(
                    tls: gateway.certificate?.serverConfiguration,
                    idleTimeout: configuration.idleTimeout))
        }
        let server = try HTTPServerBuilder.ingest(
            tls: configuration.certificate?.serverConfiguration,
            idleTimeout: configuration.idleTimeout, isPeerPort: false)
        if let (host, port) = configuration.s3.address {
            add(
                Listener(host: host, port: port, setting: .s3Listen),
                TracedResponder(inner: s3.responder, tracer: tracer), server: server,
                whenBound: s3.settings.noteBound)
        }
        if let (host, port) = configuration.compatibilityAddress {
            add(
                Listener(host: host, port: port, setting: .compatibilityListen),
                TracedResponder(inner: api.compatibilityResponder, tracer: tracer), server: server)
        }
        add(
            Listener(host: configuration.host, port: configuration.port, setting: .listen),
            TracedResponder(inner: api.responder, tracer: tracer), server: server)
        return services
    }

    func peerServer(
        _ cluster: ClusterConnection, _ responder: PeerResponder,
        whenListening: @escaping @Sendable (PeerPlace) -> Void
    ) throws -> any Service {
        let settings = cluster.settings
        return Listener(host: settings.host, port: settings.port, setting: .peerListen).service(
            TracedResponder(inner: responder, tracer: tracer),
            server: try .ingest(
                tls: cluster.credentials.serverConfiguration,
                idleTimeout: configuration.idleTimeout, isPeerPort: true)
        ) { [self] bound in
            log.notice("listening for peers", metadata: ["address": "\(bound?.description ?? "?")"])
            let address = settings.address(
                port: bound?.port ?? settings.port, machineName: configuration.machineName)
            whenListening(place(addresses: [address]))
        }
    }
}
