import ClusterCore
import IngestAPI
import Multiformats
import Pinset
import UploadService

/// Presents the cluster's pins and this peer's fetches as the Pinning Service API's pin objects.
struct PinningCatalog: Sendable {
    let localID: PeerID
    let driver: any ReplicatedState
    let fetcher: PinFetcher

    /// The outcome of the token's latest request for a root, or else the root's pin.
    func status(of cid: CID, for token: TokenRecord?) async throws -> PinningStatus? {
        let job = try await latestJobs(for: token)[cid.asV1]
        let pin = try await driver.read { $0.root(cid) }
        let pinned = pin.flatMap { status(of: $0, for: token, job: job) }
        guard let job, job.state != .pinned else { return pinned }
        if let pinned, job.state == .failed, job.created < pinned.created { return pinned }
        return status(of: job)
    }

    func list(_ filter: PinningFilter, for token: TokenRecord?) async throws -> PinningResults {
        let jobs = try await latestJobs(for: token)
        // A pinned root is never listed as failed: clients delete those, which would remove the pin.
        let pending = try await driver.read { state in
            jobs.values.filter { $0.state != .pinned && state.root($0.root) == nil }
        }
        var results = PinningResults()
        let selected = pending.filter { filter.cids.isEmpty || filter.cids.contains($0.root.asV1) }
        results.add(selected.map { status(of: $0) }, matching: filter)
        guard filter.states.contains(.pinned) else { return results }
        try await forEachCandidate(of: filter) { pins in
            results.add(
                pins.compactMap { status(of: $0, for: token, job: jobs[$0.root.asV1]) },
                matching: filter)
        }
        return results
    }

    func status(of job: FetchJob) -> PinningStatus {
        let state: PinningStatus.State =
            switch job.state {
            case .queued: .queued
            case .fetching: .pinning
            case .pinned: .pinned
            case .failed, .cancelled: .failed
            }
        let pin = PinningRequest(
            cid: job.root, name: job.pin.name, origins: job.pin.origins,
            meta: job.pin.metadata.filter { $0.key != PinMetadata.ownerKey })
        var status = PinningStatus(pin, state, created: job.created, delegate: localID)
        status.info["status_details"] =
            job.error ?? "\(job.blockCount) blocks, \(job.byteCount) bytes"
        return status
    }

    /// A token that cannot list pins sees another owner's pin only through its own request.
    private func status(of root: RootRecord, for token: TokenRecord?, job: FetchJob?)
        -> PinningStatus?
    {
        if let token, !token.mayListAllPins, root.owner != token.id {
            return job.flatMap { $0.state == .pinned ? self.status(of: $0) : nil }
        }
        let pin = PinningRequest(
            cid: root.root, name: root.options.name, origins: root.options.origins,
            meta: root.options.metadata.dictionary.filter { $0.key != PinMetadata.ownerKey })
        var status = PinningStatus(
            pin, .pinned, created: Self.creation(of: root), delegate: localID)
        status.info["dag_size"] = "\(root.liveByteCount ?? root.payloadByteCount)"
        status.info["pinned_until"] = root.options.expireAt.map {
            WallTime(milliseconds: $0.millisecondsSinceEpoch).description
        }
        return status
    }

    /// Clients page by time alone, so pins of the same millisecond are separated by their CIDs.
    private static func creation(of root: RootRecord) -> WallTime {
        let time = WallTime(milliseconds: root.pinnedAt.millisecondsSinceEpoch)
        let offset = root.root.bytes.reduce(UInt32(0)) { ($0 * 257 + UInt32($1)) % 999_983 }
        return WallTime(seconds: time.seconds, nanoseconds: time.nanoseconds + offset)
    }

    private func latestJobs(for token: TokenRecord?) async throws -> [CID: FetchJob] {
        let jobs = try await fetcher.jobs().filter {
            $0.isVisible(to: token) && $0.state != .cancelled
        }
        return Dictionary(jobs.map { ($0.root.asV1, $0) }) { _, newer in newer }
    }

    private func forEachCandidate(of filter: PinningFilter, _ body: ([RootRecord]) -> Void)
        async throws
    {
        if !filter.cids.isEmpty {
            body(try await driver.read { state in filter.cids.compactMap { state.root($0) } })
        } else if let name = filter.exactName {
            body(try await driver.read { $0.versions(named: name, owner: nil) })
        } else {
            try await driver.forEachPageOfRoots(body)
        }
    }
}

extension ReplicatedState {
    /// Visits all pins in pages, between which the log advances.
    func forEachPageOfRoots(_ body: ([RootRecord]) throws -> Void) async throws {
        var cursor: CID?
        repeat {
            try Task.checkCancellation()
            let page = try await read { [cursor] in $0.roots(after: cursor, limit: 1000) }
            try body(page)
            cursor = page.last?.root
        } while cursor != nil
    }
}
