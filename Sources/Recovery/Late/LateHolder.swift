import ClusterCore
import Logging
import Multiformats
import PeerRuntime
import Pinset
import ShardStorage

/// Takes in a disk or data directory the first time that it is opened after a recovery, which may
/// not have seen it (RFC 0034).
package struct LateHolder {
    /// Files in one command, and records in one read of the state.
    private static let batchCount = 1024

    private let holder: OpenedHolder

    private var directory: String { holder.storage.store.dataDirectory }

    /// The `HolderIntake` of a daemon.
    @Sendable package static func takeIn(_ holder: OpenedHolder) async throws {
        try await LateHolder(holder: holder).takeIn()
    }

    private func takeIn() async throws {
        let (folder, workers, driver) = (
            FactFolder(in: directory), holder.storage.workers, holder.driver
        )
        let (coverage, spread) = try await driver.read {
            (RecordCopy(value: $0.coverage, position: $0.appliedIndex), $0.spread)
        }
        let epoch = coverage.position.epoch
        guard epoch > 0, try await workers.run({ try folder.loadEpoch() }) < epoch else { return }

        let facts = FactTable(try await workers.run { try folder.loadAll() })
        try await holder.revokedTokens.start(adding: facts.all(.token))
        let late = try LateChanges(
            records: try await keepRecords(), facts: facts, coverage: coverage, on: spread,
            at: .wallClock(), trusted: holder.trustedTime)
        // First, because the recovery must be pending before a deletion is repeated.
        let missing = try await driver.read { late.missingData(in: $0) }
        try await holder.recovery.add(missing, on: holder.id, log: holder.log)
        var hasChanges = !missing.isEmpty
        while try await perform(driver.read { late.commands(for: $0) }) { hasChanges = true }
        try await holder.recovery.add(
            driver.read { [hasChanges] in late.missingChanges(in: $0, hasOtherChanges: hasChanges)
            },
            on: holder.id, log: holder.log)
        try await adoptFiles()
        try await workers.run { try folder.saveEpoch(epoch) }
    }

    /// Keeps the records that a later recovery may need in `unknown/roots`.
    ///
    /// - Returns: Those that the state may lack, including the ones that were kept earlier.
    private func keepRecords() async throws -> [RootRecordFile] {
        let (workers, directory) = (holder.storage.workers, directory)
        // A copy of the state would make the next command copy it too, so the records are read first.
        func load(_ folder: String) async throws -> [RootRecordFile] {
            try await workers.run {
                var records: [RootRecordFile] = []
                try RootRecords.forEach(in: folder) { _, file in
                    if let file, file.time != nil { records.append(file) }
                }
                return records
            }
        }
        let own = try await load(directory)
        let earlier = try await load(directory + "/unknown")
        let kept = try await select(own) { LateChanges.keeps($0, besides: $1) }
        for file in LateChanges.withLayers(kept, among: own) {
            try await workers.run { try RootRecords.keep(file, in: directory) }
        }
        return try await select(kept + earlier) { $1.mayLack($0) }
    }

    private func select(
        _ files: [RootRecordFile],
        where isIncluded: @escaping @Sendable (RootRecordFile, PinsetState) -> Bool
    ) async throws -> [RootRecordFile] {
        var selected: [RootRecordFile] = []
        for start in stride(from: 0, to: files.count, by: Self.batchCount) {
            selected += try await holder.driver.read { state in
                files[start...].prefix(Self.batchCount).filter { isIncluded($0, state) }
            }
        }
        return selected
    }

    private func adoptFiles() async throws {
        let (store, id) = (holder.storage.store, holder.id)
        let copies = store.copies.sorted { $0.generation > $1.generation }
        for start in stride(from: 0, to: copies.count, by: Self.batchCount) {
            let batch = copies[start...].prefix(Self.batchCount)
            let unlisted = try await holder.driver.read { state in
                batch.filter { state.shard($0.shard)?.copy(on: id) == nil }
                    .map { (copy: $0, isKnown: state.shard($0.shard) != nil) }
            }
            var files: [FoundFile] = []
            for (copy, isKnown) in unlisted {
                // One job for each, so that the disk is seen to make progress.
                files.append(
                    try await holder.storage.workers.run {
                        FoundFile(copy, path: isKnown ? nil : store.path(of: copy))
                    })
            }
            let wanted = try await holder.driver.read { [files] state in
                files.filter { state.wants($0, on: id) }
            }
            if !wanted.isEmpty { try await perform([.disk(.adopt(id, wanted))]) }
        }
    }

    /// - Returns: Whether one succeeded. Another disk may have repeated the same change meanwhile.
    @discardableResult
    private func perform(_ commands: [Command]) async throws -> Bool {
        var count = 0
        for command in commands {
            let outcome = try await AuditActor(job: "recovery").perform {
                try await holder.driver.appendPersistently(command, logger: holder.log)
            }
            guard let refusal = outcome.refusal else {
                count += 1
                continue
            }
            holder.log.info(
                "cannot repeat a change that the recovery had not seen",
                metadata: ["cause": "\(refusal)"])
        }
        if count > 0 {
            holder.log.notice(
                "took in changes that the recovery had not seen", metadata: ["count": "\(count)"])
        }
        return count > 0
    }
}
