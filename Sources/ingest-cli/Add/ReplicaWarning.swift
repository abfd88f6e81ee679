import IngestAPI
import IngestClient
import Multiformats

/// Warns when a cluster keeps only one replica of roots that were just added.
struct ReplicaWarning {
    let client: ServiceClient
    let pin: PinParameters

    /// The roots are already committed, so a failed check does not fail the command.
    func show(for roots: [CID]) async {
        do {
            if let message = try await message(for: roots) { Console.shared.warn(message) }
        } catch {
            let cause = (error as? ClientError)?.cause ?? "interrupted"
            Console.shared.warn("the data is stored, but the replica check failed: \(cause)")
        }
    }

    private func message(for roots: [CID]) async throws -> String? {
        guard !roots.isEmpty, pin.erasure == nil else { return nil }
        let peer = try await client.identity()
        guard peer.clusterPeers.count > 1 || peer.storage?.disks ?? 1 > 1 else { return nil }
        let unit = peer.storage?.disks == nil ? "server" : "disk"
        var affected: [CID] = []
        do {
            // The pin decides, not the request: adding a root again keeps its replicas.
            for root in roots {
                let stored = try await client.allocation(root.description, owner: nil)
                if stored.replicationFactorMax == 1, stored.erasure == nil { affected.append(root) }
            }
        } catch ClientError.refused(let document) where document.status == 403 {
            return try await messageWithoutReadScope(unit: unit)
        }
        guard let first = affected.first else { return nil }
        let subject = affected.count == 1 ? "this root has" : "\(affected.count) roots have"
        let root = affected.count == 1 ? first.description : "ROOT"
        return "\(subject) only one replica, so losing a \(unit) can lose data; to add another, "
            + "run: ingest-cli pin update \(root) --rmin 2 --rmax 2"
    }

    /// An ingest-only token cannot read pins, but a plan reveals the dataset's policy or the default.
    private func messageWithoutReadScope(unit: String) async throws -> String? {
        let query = pin.queryItems.filter { $0.name == "name" || $0.name.hasPrefix("replication") }
        let plan = try await client.plan(fileByteCounts: [1], query)
        guard (plan.disks ?? plan.shards).first?.count == 1 else { return nil }
        return "new roots get only one replica with these options, so losing a \(unit) can lose "
            + "data; add with --rmin 2 --rmax 2"
    }
}
