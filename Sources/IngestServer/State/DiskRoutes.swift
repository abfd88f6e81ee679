import ClusterCore
import Hummingbird
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset

/// Lists, drains and removes disks. A data directory that stores shards counts as one.
struct DiskRoutes: Sendable {
    let driver: any ReplicatedState
    let monitor: HealthMonitor
    let recorder: RootRecorder

    var routes: [Route] {
        [
            Route(.get, APIPath.disks, scopes: [.read]) { _ in
                try .lines(await disks())
            },
            Route(.delete, "/disks/{id}", scopes: [.admin], freshness: .current) {
                try await remove($0.argument, $0.query())
            },
            Route(.get, "/disks/{id}/drain", scopes: [.admin]) {
                let id = try await holder($0.argument).peer
                return try .json(await driver.read { DrainDocument(removing: [id], in: $0) })
            },
            Route(.post, "/disks/{id}/drain", scopes: [.admin]) {
                try await setDraining($0.argument, true)
            },
            Route(.delete, "/disks/{id}/drain", scopes: [.admin]) {
                try await setDraining($0.argument, false)
            },
        ]
    }

    private func disks() async throws -> [DiskDocument] {
        let observed = try await monitor.reachability(refresh: true)
        let offline = observed.offline
        let reports = Dictionary(uniqueKeysWithValues: HealthModel(observed).disks.map { ($0, $1) })
        let pending = monitor.repairProgress().fileCounts
        var drained: [PeerID: Bool] = [:]
        for id in try await driver.read({ $0.drainingHolders }) {
            drained[id] = try await driver.read { $0.areDrained([id]) }
        }
        let disks = try await driver.read { [drained] state in
            state.holders.map { holder in
                var disk = DiskDocument(holder, in: state, offline: offline)
                if holder.isDraining { disk.isSpare = drained[holder.peer] ?? false }
                disk.encrypted =
                    (reports[holder.owner]?.encryption?[holder.disk?.path ?? ""] ?? .unknown)
                    .rawValue
                disk.repairFiles = pending[holder.peer]
                return disk
            }
        }
        return disks.sorted {
            // The length of the path puts /mnt/d2 before /mnt/d10.
            ($0.peername, $0.peer, $0.path?.count ?? 0, $0.path ?? "", $0.id)
                < ($1.peername, $1.peer, $1.path?.count ?? 0, $1.path ?? "", $1.id)
        }
    }

    private func setDraining(_ text: String, _ isDraining: Bool) async throws -> Response {
        let holder = try await holder(text)
        try await driver.perform(.disk(.setDraining(holder.peer, isDraining)))
        return Response(status: .noContent)
    }

    private func remove(_ text: String, _ query: [QueryItem]) async throws -> Response {
        let holder = try await holder(text)
        let terms = RemovalTerms(query)
        let subject =
            holder.isMember ? "the data directory of \(holder.name)" : "disk \(holder.name)"
        let obstacle = try await driver.read { state -> String? in
            if holder.isMember, state.holders(of: holder.peer).count == 1 {
                return
                    "\(subject) is the server's only disk; remove the server with `ingest-cli peers rm`"
            }
            if !terms.acceptsLoss, let loss = state.lossText(removing: [holder.peer]) {
                return
                    "\(subject) \(loss); run `ingest-cli disks drain --wait 48h` first, or discard "
                    + "its files with `ingest-cli disks rm --accept-loss` (accept-loss=true)"
            }
            return terms.weakening(byRemoving: [holder.peer], noun: "disks", in: state)
                .map { "\(subject) \($0)" }
        }
        if let obstacle { throw Problem(.conflict, obstacle) }
        try await driver.releaseIdleReservations(on: [holder.peer])
        guard try await self.holder(text).reservedByteCount == 0 else {
            throw Problem(
                .conflict, "uploads in progress have reserved space on \(subject); retry later")
        }
        try await driver.perform(
            .disk(
                .remove(
                    holder.peer, acceptingLoss: terms.acceptsLoss,
                    acceptingWeaker: terms.acceptsWeaker)
            ))
        try await recorder.replaceOfflineMirrors()
        return Response(status: .noContent)
    }

    private func holder(_ text: String) async throws -> PeerRecord {
        let id = try PeerID(text)
        guard let holder = try await driver.read({ $0.peer(id) }), holder.storesShards else {
            throw Problem(.diskNotFound, "there is no disk \(id); GET /disks lists the disks")
        }
        return holder
    }
}
