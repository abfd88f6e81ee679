import IngestAPI
import PeerRuntime
import PosixIO
import ShardPlanner

/// Tells the operator what protects new data.
extension InitCommand {
    /// - Parameter isDaemon: With `ingestd --init`, `values` lacks what a member has passed on.
    /// - Returns: `nil` if it is not known here.
    func describeRedundancy(
        _ values: SettingValues, of membership: Membership?, disks: [String], isDaemon: Bool
    ) throws -> String? {
        if adopt { return nil }
        if membership?.file.joins != nil || !values.text(.etcd).isEmpty {
            if isDaemon { return nil }
            let chosen = try Self.chosenRedundancy(in: values)?.text ?? "automatic"
            return "redundancy: \(chosen); what it survives depends on all servers, and "
                + "ingest-cli status shows that once this one has started"
        }
        guard membership != nil || !disks.isEmpty else {
            // A standalone daemon without disks ignores the settings.
            return try Self.describeAutomaticChoice(on: [data.directory], in: .disk)
        }
        return try Self.describeRedundancy(values, on: disks.isEmpty ? [data.directory] : disks)
    }

    /// - Parameter holders: The directories that store the shards of the only server.
    static func describeRedundancy(_ values: SettingValues, on holders: [String]) throws -> String {
        let domain = try values.failureDomain() ?? .disk
        guard let chosen = try chosenRedundancy(in: values) else {
            return try describeAutomaticChoice(on: holders, in: domain)
        }
        // In the domain `host`, a server stores only one fragment of a shard.
        let places = domain == .host && chosen.isCoded ? 1 : holders.count
        guard chosen.fileCount <= places else {
            return "redundancy: \(chosen.text); it needs \(chosen.fileCount) \(domain.rawValue)s, "
                + "so add more before the first upload"
        }
        return "redundancy: \(chosen.text); " + survival(of: chosen.spareCount)
    }

    private static func describeAutomaticChoice(on holders: [String], in domain: FailureDomain)
        throws
        -> String
    {
        let choice = AutomaticChoice(among: try measure(holders), in: domain).redundancy
        return "redundancy: \(choice) (automatic); " + survival(of: choice.maximumFactor - 1)
    }

    private struct Chosen {
        let text: String
        let isCoded: Bool
        let fileCount: Int
        /// The files of a shard that may be lost.
        let spareCount: Int
    }

    private static func chosenRedundancy(in values: SettingValues) throws -> Chosen? {
        if let code = try values.erasure() {
            return Chosen(
                text: "erasure \(code)", isCoded: true,
                fileCount: code.dataCount + code.parityCount, spareCount: code.parityCount)
        }
        return try values.copyCount().map {
            Chosen(text: $0.counting("replica"), isCoded: false, fileCount: $0, spareCount: $0 - 1)
        }
    }

    private static func survival(of diskCount: Int) -> String {
        "survives " + ToleratedFailures(hosts: 0, zones: 0, disks: diskCount).phrase
    }

    private static func measure(_ paths: [String]) throws
        -> [AutomaticChoice.Holder]
    {
        let server = PeerIdentity().peer
        return try paths.map {
            AutomaticChoice.Holder(
                site: Site(peer: PeerIdentity().peer, zone: nil, host: nil, owner: server),
                capacityByteCount: try FileSystem.loadSpace($0).totalByteCount)
        }
    }
}
