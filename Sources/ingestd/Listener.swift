import EtcdSupervisor
import Hummingbird
import HummingbirdCore
import IngestAPI
import IngestServer
import Logging
import NIOCore
import PosixIO
import ServiceLifecycle

/// An address at which the daemon serves HTTP, and the setting that it comes from.
struct Listener: Sendable {
    /// Hummingbird would log every connection.
    private static let silent = Logger(label: "http", factory: { _ in SwiftLogNoOpLogHandler() })

    let host: String
    let port: Int
    let setting: Setting

    func service<Responder: HTTPResponder>(
        _ responder: Responder, server: HTTPServerBuilder,
        whenBound: @escaping @Sendable (SocketAddress?) -> Void
    ) -> any Service where Responder.Context == APIContext {
        let application = Application(
            responder: responder, server: server,
            configuration: ApplicationConfiguration(
                address: .hostname(host, port: port), serverName: "ingestd/" + Version.text,
                reuseAddress: true,
                availableConnectionsDelegate: .maximum(
                    DescriptorBudget.current.acceptedCount, logger: Self.silent)),
            onServerRunning: { whenBound($0.localAddress) }, logger: Self.silent)
        return ListeningService(
            server: application, address: "\(host.asURLHost):\(port)", setting: setting)
    }
}
