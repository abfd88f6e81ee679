import Logging
import Multiformats
import PeerRuntime
import Pinset
import ShardStorage

/// Takes in a disk or data directory the first time that it is opened after a recovery, which may
/// not have seen it (RFC 0034). Call it before its files are compared with the state.
struct LateHolder {
    /// Files in one command.
    private static let batchCount = 1024

    private let holder: TransferEnvironment
    private let revokedTokens: RevokedTokens
    private let clock: LocalClock

    init(_ holder: TransferEnvironment, revokedTokens: RevokedTokens, clock: LocalClock) {
        self.clock = clock
        self.holder = holder
        self.revokedTokens = revokedTokens
    }

    private var directory: String { holder.storage.store.dataDirectory }

    func takeIn() async throws {
        let (folder, workers) = (FactFolder(in: directory), holder.storage.workers)
        let epoch = try await holder.driver.read { $0.appliedIndex.epoch }
        guard epoch > 0, try await workers.run({ try folder.loadEpoch() }) < epoch else { return }
        let facts = try await workers.run { try folder.loadAll([.catalog, .token, .audit]) }
        try await revokedTokens.start(adding: facts.filter { $0.kind == .token })
        let hasNewerRecords = try await takeInRecords()
        let now = LogTime.wallClock()
        let commands = try await holder.driver.read { try $0.commands(forLate: facts, at: now) }
        try await perform(commands)
        let hasOtherChanges = hasNewerRecords || !commands.isEmpty
        try await holder.reconciler.recovery.add(
            holder.driver.read { try $0.findings(in: facts, hasOtherChanges: hasOtherChanges) },
            on: holder.id, log: holder.log)
        try await adoptFiles()
        try await workers.run { try folder.saveEpoch(epoch) }
    }

    /// - Returns: Whether they had something that the state lacked.
    private func takeInRecords() async throws -> Bool {
        let (driver, workers, directory) = (holder.driver, holder.storage.workers, directory)
        // A copy of the state would make the next command copy it too, so the records are read first.
        let records = try await workers.run {
            var records: [RootRecordFile] = []
            try RootRecords.forEach(in: directory) { _, file in
                if let file, file.time != nil { records.append(file) }
            }
            return records.sorted { $0.sequence < $1.sequence }
        }
        var commandCount = 0
        for file in records {
            let (now, trusted) = (LogTime.wallClock(), clock.estimate.earliest)
            let commands = try await driver.read {
                $0.commands(forLate: file, at: now, trusted: trusted)
            }
            try await perform(commands)
            commandCount += commands.count
        }
        // Only now, because a tag moves with the record of the version that gets it.
        var missing: [LateFinding] = []
        for file in records {
            guard try await driver.read({ $0.mayLack(file) }) else { continue }
            try await workers.run { try RootRecords.keep(file, in: directory) }
            missing += try await driver.read { $0.findings(in: file) }
        }
        try await holder.reconciler.recovery.add(missing, on: holder.id, log: holder.log)
        return commandCount > 0 || !missing.isEmpty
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

    private func perform(_ commands: [Command]) async throws {
        for command in commands {
            let outcome = try await AuditActor(job: "recovery").perform {
                try await holder.driver.appendPersistently(command, logger: holder.log)
            }
            if let refusal = outcome.refusal {
                holder.log.warning(
                    "cannot repeat a change that the recovery had not seen",
                    metadata: ["cause": "\(refusal)"])
            } else {
                holder.log.notice("took in a change that the recovery had not seen")
            }
        }
    }
}
