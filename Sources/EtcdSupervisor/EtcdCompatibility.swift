import AsyncHTTPClient
import EtcdClient
import Logging
import PeerRuntime
import PeerTransport

/// Detects and explains conflicts between etcd versions.
package enum EtcdCompatibility {
    /// Checks that the installed etcd can become a member of the cluster at `endpoints`.
    ///
    /// A version that cannot be determined only causes a warning: etcd may be installed, or the
    /// voters started, after the data directory is created.
    package static func checkJoin(
        endpoints: [String], credentials: PeerCredentials, log: Logger
    ) async throws(JoinError) {
        let client = EtcdClient(
            endpoints: endpoints,
            settings: HTTPClient.Configuration(tlsConfiguration: credentials.clientConfiguration))
        let own: EtcdVersion
        let cluster: EtcdVersion
        do {
            guard let program = EtcdProgram("etcd") else { throw EtcdProcessError.notInstalled }
            own = try await program.version()
            cluster = try await client.clusterVersion()
        } catch {
            log.warning("cannot compare etcd versions", metadata: ["error": "\(error)"])
            return
        }
        guard own.canJoin(cluster) else { throw .etcdVersion(own: "\(own)", cluster: "\(cluster)") }
    }

    /// The remedy for a version conflict reported in the output of an etcd that exited.
    static func advice(forOutput output: String) -> String? {
        if output.contains("too many learner members") {
            return """
                older etcd 3.5 releases store promoted voters as learners; run etcd 3.5.26 or later \
                on every voter before upgrading to 3.6
                """
        }
        let conflicts = ["incompatible with current running cluster", "invalid downgrade"]
        guard conflicts.contains(where: { output.contains($0) }) else { return nil }
        return "check that this machine has the same etcd version as the voters (etcd --version)"
    }
}
