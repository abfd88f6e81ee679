import Foundation
import Pinset
import Testing

/// Recovers a cluster repeatedly from random backups, survivors and sets of disks, and finally from
/// all disks. `RECOVERY_SEEDS=FIRST-LAST` selects other seeds.
struct RecoveryOracleTests {
    private static var seeds: [UInt64] {
        let text = ProcessInfo.processInfo.environment["RECOVERY_SEEDS"] ?? "1-20"
        let bounds = text.split(separator: "-").compactMap { UInt64($0) }
        return Array(bounds[0]...bounds[bounds.count - 1])
    }

    @Test(arguments: seeds)
    func everySequenceOfRecoveriesEndsInTheTrueState(seed: UInt64) throws {
        // A quarter of the seeds recover what release 0.4.0 or 0.9.0 has written.
        var cluster = try OracleCluster(
            seed: seed, version: [1: 4, 5: 9][seed % 8] ?? ClusterVersion.newest,
            usesDefaults: !seed.isMultiple(of: 3))
        do {
            try cluster.run(writesBetweenRecoveries: seed.isMultiple(of: 2))
        } catch {
            let steps = Self.seeds.count == 1 ? cluster.trace.joined(separator: "\n") : ""
            Issue.record("RECOVERY_SEEDS=\(seed): \(error)\n\(steps)")
        }
    }
}

extension OracleCluster {
    fileprivate mutating func run(writesBetweenRecoveries: Bool) throws {
        let quiet = Self.jobs + Self.faults
        let all = Self.requests + Self.catalogJobs + quiet
        try take(Int.random(in: 20...50, using: &random), of: all)
        let truth = state
        for _ in 0..<Int.random(in: 1...4, using: &random) {
            try crashAndRecover()
            try synchronize()
            try take(
                Int.random(in: 1...16, using: &random), of: writesBetweenRecoveries ? all : quiet)
        }
        try recoverFromAllDisks()
        if let finding = state.checkInvariants().first { throw OracleFailure(finding) }
        try checkGuarantees()
        if !writesBetweenRecoveries { try checkCatalog(equals: truth) }
        try checkAdaptation()
    }

    private mutating func take(
        _ count: Int, of steps: [(name: String, weight: Int, run: (inout Self) throws -> Void)]
    ) throws {
        let weighted = steps.flatMap { repeatElement($0, count: $0.weight) }
        for _ in 0..<count {
            guard let step = pick(weighted) else { return }
            let (claims, drafts) = (allClaims, state.allDrafts)
            trace.append("\(state.appliedIndex) \(step.name)")
            try step.run(&self)
            // What a returning disk repeats has happened before.
            if !Self.faults.contains(where: { $0.name == step.name }) {
                model.noteChanges(
                    from: claims.filter { !$0.isErased }, to: allClaims.filter { !$0.isErased },
                    in: epoch)
                model.noteChanges(from: drafts, to: state.allDrafts)
            }
            try synchronize()
            moments.append((state, directory, disks))
        }
    }
}
