import ClusterCore
import IPFSServer
import ImportService
import IngestServer
import PeerRuntime
import ShardReading

/// The API with its optional interfaces.
struct DaemonAPI: Sendable {
    let service: APIService
    let ipfs: IPFSService
    let imports: Imports
    let responder: APIResponder
    let compatibilityResponder: APIResponder
    /// `nil` without access control.
    let revocations: (any BackgroundWorker)?

    init(
        _ service: APIService, peer: LocalPeer, reader: BlockReader,
        configuration: DaemonConfiguration
    ) {
        let ipfs = IPFSService(service, peer: peer, settings: configuration.fetch)
        let importRoutes = ImportRoutes(service, reader: reader, settings: configuration.imports)
        self.service = service
        self.ipfs = ipfs
        imports = importRoutes.imports
        responder = service.makeResponder(adding: ipfs.routes + importRoutes.routes) {
            try await ipfs.submitFetch($0)
        }
        compatibilityResponder = ipfs.compatibilityResponder(over: responder)
        revocations = service.makeRevocationWorker(fetches: ipfs)
    }

    var workers: [any BackgroundWorker] {
        [ipfs.worker, imports.worker, service.retention, revocations].compactMap { $0 }
    }
}
