import CoreMetrics

/// Metrics of shard transfers between peers.
package enum TransferMetrics {
    package enum Direction: String, Sendable {
        case send, receive
    }

    /// Records a successful transfer. The duration of a stream includes waiting for the client.
    package static func record(_ direction: Direction, since start: ContinuousClock.Instant) {
        CoreMetrics.Timer(
            label: "ingestd_shard_transfer_duration_seconds",
            dimensions: [("direction", direction.rawValue)]
        ).recordSeconds(start.duration(to: .now) / Duration.seconds(1))
    }

    /// Counts a replica or fragment that an upload delivered.
    static func countDelivery(of send: DeliveryMachine.Send) {
        let source = send.usesStream ? "stream" : send.sources.isEmpty ? "spool" : "holders"
        CoreMetrics.Counter(
            label: "ingestd_shard_deliveries_total", dimensions: [("source", source)]
        ).increment()
    }
}
