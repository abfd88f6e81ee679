import IngestAPI
import ShardPlanner

/// The settings that apply to a cluster, and to a standalone daemon with disks.
extension SettingValues {
    /// `nil` for `auto`.
    func copyCount() throws -> Int? {
        let given = TextFile.trimmed(text(.copies))
        if given.lowercased() == "auto" { return nil }
        guard let count = Int(given), (1...ReplicationFactors.maximum).contains(count) else {
            throw ConfigurationError.value(
                .copies, given: given,
                allowed: "auto, or a whole number from 1 to \(ReplicationFactors.maximum)")
        }
        return count
    }

    func erasure() throws -> ErasureParameters? {
        let given = text(.erasure)
        do { return given.isEmpty ? nil : try ErasureParameters(parsing: given) } catch {
            throw ConfigurationError.value(
                .erasure, given: given, allowed: "K+M, e.g. 4+2 (\(error))")
        }
    }

    /// Every block must fit into a shard.
    func shardByteLimit() throws -> Int {
        guard let byteCount = try byteCount(.shardSize), byteCount >= 4 << 20 else {
            throw ConfigurationError.value(
                .shardSize, given: text(.shardSize), allowed: "a size of at least 4MiB")
        }
        return byteCount
    }

    func failureDomain() throws -> FailureDomain? {
        let given = text(.failureDomain)
        if given.isEmpty { return nil }
        guard let domain = FailureDomain(rawValue: given) else {
            throw ConfigurationError.value(.failureDomain, given: given, allowed: "host or disk")
        }
        return domain
    }

    func gracePeriod() throws -> Duration {
        try duration(.gracePeriod, in: .seconds(1)...(.seconds(30 * 86_400)))
    }
}
