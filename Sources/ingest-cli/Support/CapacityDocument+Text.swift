import IngestAPI
import ShardPlanner

extension CapacityDocument {
    /// What fits with the best protection, and what limits it.
    var briefLines: [String] { Self.wrapped(briefSentences) }

    var briefSentences: [String] {
        let rebalance = bytesAfterRebalance.map {
            "After `rebalance`, \(ByteCountText.text($0)) would fit."
        }
        let second = [limitMessage, rebalance].compactMap(\.self).joined(separator: " ")
        return [message] + (second.isEmpty ? [] : [second])
    }

    /// What happens to further data.
    ///
    /// - Parameter refusal: Says that further data is refused.
    var weakerSentences: [String] {
        // The last few shards of a full cluster can each have their own tolerance.
        var texts = tiers.dropFirst().filter { $0.bytes > totalBytes / 100 }.map {
            let (size, best) = (ByteCountText.text($0.bytes), tiers[0].toleratedFailures)
            return $0.toleratedFailures == best
                ? "A further \(size) fit now, but could not get their full protection after the outage."
                : "A further \(size) would survive \($0.toleratedFailures.phrase(insteadOf: best))."
        }
        if let zoneAlternative {
            texts.append(
                "New data survives no zone, because it would then survive only "
                    + "\(zoneAlternative.hosts.counting("server")). More servers in the smaller zones, or more "
                    + "parity, would allow both.")
        }
        if refusedBytes != nil {
            texts.append("Beyond that, uploads are refused (cluster.refuse-weaker-placement).")
        }
        return texts
    }

    private static func wrapped(_ texts: [String]) -> [String] {
        texts.flatMap { HealthText.wrapped($0, after: "") }
    }
}
