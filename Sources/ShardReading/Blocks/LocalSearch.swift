import AsyncSupport
import Multiformats
import PosixIO
import ShardStorage

/// Looks for a block by CID in the data directory and on the online disks.
///
/// All catalogues are in the data directory, so only the disks that may have the block are accessed.
struct LocalSearch: Sendable {
    /// A disk that takes longer counts as unreachable.
    private static let diskTimeout = Duration.seconds(5)
    /// A disk that has made no progress for this long is not tried.
    private static let stallLimit = Duration.seconds(2)

    let cid: CID
    let environment: ReadEnvironment

    /// Calls `body` on the threads of each holder that may have the block, concurrently.
    ///
    /// - Parameter isExhaustive: Otherwise the search completes with the first value.
    /// - Returns: The values and the errors. A disk that does not respond yields `BlockUnavailable`.
    func run<Value: Sendable>(
        isExhaustive: Bool, _ body: @escaping @Sendable (ShardStore) throws -> Value?
    ) async throws -> (values: [Value], errors: [any Error]) {
        let storage = environment.storage
        let holders = try await candidates()
        return try await withThrowingTaskGroup(of: Result<Value?, any Error>.self) { group in
            defer { group.cancelAll() }
            for (id, holder) in holders {
                group.addTask {
                    let job: @Sendable () -> Result<Value?, any Error> = {
                        Result { try body(holder.store) }
                    }
                    return try await id == environment.peer
                        ? storage.workers.run(job) : run(job, on: holder, id)
                }
            }
            var found: (values: [Value], errors: [any Error]) = ([], [])
            while isExhaustive || found.values.isEmpty, let result = try await group.next() {
                switch result {
                case .success(let value): if let value { found.values.append(value) }
                case .failure(let error): found.errors.append(error)
                }
            }
            return found
        }
    }

    func unavailable(on disks: [PeerID]) -> BlockUnavailable {
        BlockUnavailable(
            block: cid, unreachable: disks, owners: DiskOwners(of: disks, on: environment.peer))
    }

    private func candidates() async throws -> [PeerID: LocalStorage] {
        let own = [environment.peer: environment.storage]
        let disks = environment.storage.disks.all
        guard !disks.isEmpty else { return own }
        return try await environment.storage.workers.run {
            own.merging(disks) { own, _ in own }.filter { $0.value.mayContain(cid) }
        }
    }

    private func run<Value: Sendable>(
        _ job: @escaping @Sendable () -> Result<Value?, any Error>, on disk: LocalStorage,
        _ id: PeerID
    ) async throws -> Result<Value?, any Error> {
        guard disk.workers.stallDuration < Self.stallLimit else {
            return .failure(unavailable(on: [id]))
        }
        // The pool throws only if the disk has failed or the task was cancelled.
        let result = try? await withTimeout(Self.diskTimeout) {
            try await disk.workers.runUnlessCancelled(job)
        }
        try Task.checkCancellation()
        guard let result, environment.storage(of: id) != nil else {
            return .failure(unavailable(on: [id]))
        }
        return result
    }
}
