import ClusterCore
import Foundation
import IngestAPI
import Logging
import PeerRuntime
import Pinset
import PosixIO
import ShardPlanner

/// The uploads of this peer that are resources.
package actor OpenUploads {
    /// Uploads that are kept in memory although nobody uses them now.
    private static let idleLimit = 8
    private static let idlePatience = Duration.seconds(60)

    private let maker: UploadMaker
    /// How long nobody needs to touch an upload before it is aborted.
    private let lease: Duration
    private let sweepInterval: Duration
    private let onAbandoned: @Sendable () -> Void
    private var resources: [UploadID: UploadResource] = [:]
    /// Uploads that the state may know already, and `resources` does not.
    private var opening: Set<UploadID> = []
    /// Requests that use a resource, or are about to.
    private var userCounts: [UploadID: Int] = [:]
    /// Uploads that may be in memory, the last used last.
    private var recent: [UploadID] = []
    /// Of those with a journal, in seconds.
    private var leases: [UploadID: Int64] = [:]
    /// What journals said of uploads that nobody has used since.
    private var offsets: [UploadID: Int] = [:]
    /// Counts beginnings and ends of uses.
    private var turn = 0
    /// The clock's lag at the last sweep, in milliseconds.
    private var clockLag: Int64 = 0

    package init(
        maker: UploadMaker, lease: Duration, sweepInterval: Duration,
        onAbandoned: @escaping @Sendable () -> Void
    ) {
        self.maker = maker
        self.lease = lease
        self.sweepInterval = sweepInterval
        self.onAbandoned = onAbandoned
    }

    /// Opens an upload.
    ///
    /// - Parameter id: One that the state does not have.
    package func open(_ opening: UploadOpening, as id: UploadID) async throws -> UploadID {
        guard resources[id] == nil, userCounts[id] == nil else {
            throw UploadServiceError.stillOpening(id)
        }
        // In use: its journal is there before the state knows of it.
        enter(id)
        self.opening.insert(id)
        defer {
            self.opening.remove(id)
            leave(id)
        }
        await freeMemory()
        let engine = try await maker.open(id, opening, leaseSeconds: Int(leaseSeconds(opening)))
        resources[id] = UploadResource(id: id, maker: maker, engine: engine)
        return id
    }

    /// Uses an upload of this peer; whether there is one, its use tells.
    package func using<Result: Sendable>(
        _ id: UploadID, _ body: (UploadResource) async throws -> Result
    ) async throws -> Result {
        guard !opening.contains(id) else { throw UploadServiceError.stillOpening(id) }
        let resource = resources[id] ?? UploadResource(id: id, maker: maker)
        resources[id] = resource
        enter(id)
        defer { leave(id) }
        await freeMemory()
        return try await body(resource)
    }

    /// Bytes of an upload that are acknowledged; `nil` for those of other peers and for single requests.
    package func offset(of id: UploadID) async -> Int? {
        if let known = await resources[id]?.offset ?? offsets[id] { return known }
        let turn = turn
        // A journal that is damaged says nothing; whoever goes on with the upload is told.
        guard let offset = try? await maker.journalEnd(of: id)?.offset else { return nil }
        if turn == self.turn, userCounts[id] == nil { offsets[id] = offset }
        return offset
    }

    package func commitProgress(of id: UploadID) async -> UploadStatus.Commit? {
        await resources[id]?.commitProgress
    }

    private func enter(_ id: UploadID) {
        turn += 1
        offsets[id] = nil
        userCounts[id, default: 0] += 1
        recent.removeAll { $0 == id }
        recent.append(id)
    }

    private func leave(_ id: UploadID) {
        turn += 1
        userCounts[id, default: 1] -= 1
        if userCounts[id] == 0 { userCounts[id] = nil }
    }

    /// Seconds after which uploads are aborted unless they are touched.
    package nonisolated var leaseSeconds: Int64 { lease.components.seconds }

    /// The same for one that may have said less.
    package nonisolated func leaseSeconds(_ opening: UploadOpening) -> Int64 {
        min(opening.lease ?? .max, leaseSeconds)
    }

    package func leaseSeconds(of id: UploadID) async -> Int64 {
        if let known = leases[id] { return known }
        // A journal that is damaged says nothing; whoever goes on with the upload is told.
        let lease = (try? await maker.opening(of: id)).map(leaseSeconds) ?? leaseSeconds
        leases[id] = lease
        return lease
    }

    /// Restarts the lease of an upload whose client is busy with something other than sending.
    ///
    /// - Returns: The lease in seconds; `nil` unless the upload is open and this peer has its journal.
    package func renewLease(of id: UploadID) async throws -> Int64? {
        guard maker.peer.storage.journals.uploads.contains(id),
            try await maker.record(of: id)?.isWritable == true
        else { return nil }
        try await maker.renewLease(of: id)
        return await leaseSeconds(of: id)
    }

    /// Frees memory, and aborts uploads that nobody has touched for long, until the task is cancelled.
    package func sweep() async throws {
        while true {
            renewIfClockWasSet()
            await forgetUnused()
            await lookAtJournals()
            try await Task.sleep(for: sweepInterval)
        }
    }

    /// Neither a clock jump nor downtime counts against a lease.
    private func renewIfClockWasSet() {
        let lag = maker.peer.clock.local.lagMilliseconds
        defer { clockLag = lag }
        guard lag > clockLag else { return }
        maker.log.info("renewing the leases of open uploads after a clock jump or downtime")
        for id in maker.peer.storage.journals.uploads {
            do {
                try FileSystem.touch(maker.peer.storage.journals.path(of: id))
            } catch {
                maker.log.info(
                    "the lease of an upload was not renewed", metadata: ["error": "\(error)"])
            }
        }
    }

    /// Leaves in memory what is in use, and what was in use last.
    private func freeMemory() async {
        for id in recent.dropLast(Self.idleLimit) where userCounts[id] == nil {
            recent.removeAll { $0 == id }
            await resources[id]?.unload()
        }
    }

    private func forgetUnused() async {
        for (id, resource) in resources {
            if let time = await resource.idleTime, time > Self.idlePatience {
                await resource.unload()
            }
            guard userCounts[id] == nil, await !resource.isInMemory, userCounts[id] == nil else {
                continue
            }
            resources[id] = nil
            recent.removeAll { $0 == id }
        }
    }

    /// An upload that was opened before cluster version 6 has its lease only in the journal.
    private func recordLease(of id: UploadID, seconds: Int) async throws {
        let driver = maker.peer.driver
        guard try await driver.read({ $0.upload(id)?.lease == nil }),
            try await maker.opening(of: id).isLocalJob != true
        else { return }
        try await driver.performUnlessEnded(.lease(.grant(id, leaseSeconds: seconds)))
    }

    private func lookAtJournals() async {
        let present = maker.peer.storage.journals.uploads
        leases = leases.filter { present.contains($0.key) }
        offsets = offsets.filter { present.contains($0.key) }
        for id in present where userCounts[id] == nil {
            do {
                switch try await maker.state(of: id) {
                case .open(let untouchedSeconds):
                    let lease = await leaseSeconds(of: id)
                    try await recordLease(of: id, seconds: Int(lease))
                    guard untouchedSeconds > lease, userCounts[id] == nil else { continue }
                    maker.log.notice("aborting an abandoned upload", metadata: ["upload": "\(id)"])
                    try await using(id) {
                        try await $0.abort(reason: "no data received for \(lease) s")
                    }
                    onAbandoned()
                case .ended where maker.peer.claims.isLive(id):
                    // Completed by a command of a former process, which came into the log late.
                    await resources[id]?.unload()
                    try await maker.clear(id)
                case .ended: break
                case .forgotten:
                    // The same key may be about to open it anew.
                    guard userCounts[id] == nil else { continue }
                    enter(id)
                    defer { leave(id) }
                    try await maker.forget(id)
                }
            } catch {
                maker.log.warning(
                    "upload cleanup failed; will retry",
                    metadata: ["upload": "\(id)", "error": "\(error)"])
            }
        }
    }
}
