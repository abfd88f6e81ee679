import IngestAPI
import IngestServer
import Multiformats
import PeerRuntime
import Pinset
import UploadService

/// Presents the cluster's pins and this peer's fetches as the Pinning Service API's pin objects.
struct PinningCatalog: Sendable {
    private static let scanPageLimit = 1000

    let localID: PeerID
    let driver: any ReplicatedState
    let fetcher: PinFetcher

    /// The outcome of the token's latest request for a root, or else the root's pin.
    func status(of cid: CID, for token: TokenRecord?) async throws -> PinningStatus? {
        let job = try await latestJobs(for: token)[cid.asV1]
        let pinned = try await driver.read { state in
            state.ownPin(cid, of: token).map { status(of: $0, in: state) }
        }
        guard let job else { return pinned }
        guard job.state != .pinned else { return pinned }
        if let pinned, job.state == .failed, job.created < pinned.created { return pinned }
        return status(of: job)
    }

    func list(_ filter: PinningFilter, for token: TokenRecord?) async throws -> PinningResults {
        let jobs = try await latestJobs(for: token)
        let requests = try await driver.read { state in
            jobs.values.filter { job in
                guard filter.cids.isEmpty || filter.cids.contains(job.root.asV1) else {
                    return false
                }
                // A pinned root is never listed as failed: clients delete those, which would remove the pin.
                return state.root(job.root, seenBy: token) == nil && job.state != .pinned
            }
        }
        var results = PinningResults()
        results.add(requests.map { status(of: $0) }, matching: filter)
        guard filter.states.contains(.pinned) else { return results }
        if filter.cids.isEmpty, filter.exactName == nil {
            try await addPinsByTime(to: &results, matching: filter, for: token)
            return results
        }
        let pins = try await driver.read { state in
            let roots =
                filter.cids.isEmpty
                ? state.versions(named: filter.exactName, owner: nil, seenBy: token).map(\.root)
                : Array(filter.cids)
            return roots.compactMap { status(ofRoot: $0, matching: filter, for: token, in: state) }
        }
        results.add(pins, matching: filter)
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

    /// The caller's own claim describes a root, unless only another visible one has the wanted name.
    private func status(
        ofRoot cid: CID, matching filter: PinningFilter, for token: TokenRecord?,
        in state: PinsetState
    ) -> PinningStatus? {
        guard let pin = state.ownPin(cid, of: token) else { return nil }
        let preferred = status(of: pin, in: state)
        if filter.matches(preferred) { return preferred }
        let visible = state.liveClaims(on: cid).filter { token?.maySee($0.options) != false }
        return visible.compactMap { state.record(of: $0) }.map { status(of: $0, in: state) }
            .first(where: filter.matches)
    }

    private func status(of root: RootRecord, in state: PinsetState) -> PinningStatus {
        let pin = PinningRequest(
            cid: root.root, name: root.options.name, origins: root.options.origins,
            meta: root.options.metadata.dictionary.filter { $0.key != PinMetadata.ownerKey })
        // Clients page by this time, so it is the one that the root has in the index.
        let time = state.pinTime(of: state.root(root.root) ?? root)
        var status = PinningStatus(pin, .pinned, created: WallTime(time), delegate: localID)
        status.info["dag_size"] = "\(root.liveByteCount ?? root.payloadByteCount)"
        status.info["pinned_until"] = root.options.expireAt.map {
            WallTime(milliseconds: $0.millisecondsSinceEpoch).description
        }
        return status
    }

    private func latestJobs(for token: TokenRecord?) async throws -> [CID: FetchJob] {
        let jobs = try await fetcher.jobs().filter {
            $0.isVisible(to: token) && $0.state != .cancelled
        }
        return Dictionary(jobs.map { ($0.root.asV1, $0) }) { _, newer in newer }
    }

    /// Reads one page of the time index, or its whole range if each pin must be inspected.
    private func addPinsByTime(
        to results: inout PinningResults, matching filter: PinningFilter, for token: TokenRecord?
    ) async throws {
        let seesOthers = token.map { $0.isAdmin || $0.scopes.contains(.read) } ?? true
        let owner = seesOthers ? nil : token?.owner
        let inspectsPins = filter.inspectsPins || token?.isRestricted == true
        let limit = inspectsPins ? Self.scanPageLimit : filter.limit
        var before = filter.before
        while true {
            try Task.checkCancellation()
            let (pins, olderCount, last) = try await driver.read { [before] state in
                let found = state.roots(
                    pinnedAfter: filter.after.map { PinTime($0) },
                    before: before.map { PinTime($0) }, token: owner, limit: limit)
                let pins = found.newest.compactMap {
                    status(ofRoot: $0.root, matching: filter, for: token, in: state)
                }
                let last = found.newest.last.map { WallTime(state.pinTime(of: $0)) }
                return (pins, found.count - found.newest.count, last)
            }
            results.add(pins, matching: filter, olderCount: inspectsPins ? 0 : olderCount)
            guard inspectsPins, olderCount > 0 else { return }
            before = last
        }
    }
}

// Clients page by time alone, so a pin's ordinal becomes the nanoseconds within its millisecond.
extension WallTime {
    fileprivate init(_ pin: PinTime) {
        let time = WallTime(milliseconds: pin.time.millisecondsSinceEpoch)
        self.init(
            seconds: time.seconds, nanoseconds: time.nanoseconds + UInt32(min(pin.ordinal, 999_999))
        )
    }
}

extension PinTime {
    fileprivate init(_ time: WallTime) {
        guard time.seconds >= 0 else {
            self.init(time: .zero, ordinal: -1)
            return
        }
        let milliseconds = UInt64(time.seconds) * 1000 + UInt64(time.nanoseconds / 1_000_000)
        self.init(
            time: LogTime(millisecondsSinceEpoch: milliseconds),
            ordinal: Int(time.nanoseconds % 1_000_000))
    }
}

extension ReplicatedState {
    /// Visits all pins in pages, between which the log advances.
    ///
    /// - Parameter select: The record to show for a root, if any.
    func forEachPageOfRoots(
        as select: @escaping @Sendable (CID, PinsetState) -> RootRecord?,
        _ body: ([RootRecord]) throws -> Void
    ) async throws {
        var cursor: CID?
        repeat {
            try Task.checkCancellation()
            let (page, last) = try await read { [cursor] state in
                let roots = state.roots(after: cursor, limit: 1000)
                return (roots.compactMap { select($0.root, state) }, roots.last?.root)
            }
            try body(page)
            cursor = last
        } while cursor != nil
    }
}
