import Multiformats
import Pinset
import ShardStorage

@testable import ClusterCore
@testable import Recovery

/// Calls the production rules as `RecoveryPipeline` and `LateHolder` do, on holders in memory.
extension OracleCluster {
    mutating func recoverInPlace(backup: PinsetState?) throws {
        var survey = ServerSurvey(cluster: "", membership: membership(with: online))
        for holder in [directory] + online {
            for file in holder.kept + holder.records.values {
                survey.add(try RootRecordFile(decoding: file.encoded))
            }
            survey.facts.merge(holder.facts.all)
            survey.files[holder.id] = holder.files.sorted { $0.key < $1.key }.map {
                FoundFile($0, generation: $1, position: nil)
            }
        }
        let rebuild = try StateRebuild([survey], backup: backup, at: now)
        state = rebuild.state
        model.suspended.formUnion(rebuild.suspended.retention.map(\.id))
        traceDrafts()
        trace += rebuild.conflicts.map { "  \($0)" }
    }

    mutating func continueOlder(_ older: PinsetState, isBackup: Bool) throws {
        let continued = try ContinuedState(
            older, from: isBackup ? .backup : .survivor(Array(directory.records.values)),
            facts: FactTable(([directory] + online).flatMap(\.facts.all)), at: now)
        state = continued.state
        model.suspended.formUnion(continued.suspended?.retention.map(\.id) ?? [])
    }

    mutating func takeIn(_ found: OracleHolder) throws -> OracleHolder {
        var holder = found
        let own = holder.records.sorted { $0.key < $1.key }.map(\.value)
        let kept = own.filter { LateChanges.keeps($0, besides: state) }
        for file in LateChanges.withLayers(kept, among: own) { holder.keep(file) }
        let late = try LateChanges(
            records: (kept + found.kept).filter(state.mayLack), facts: holder.facts,
            coverage: RecordCopy(value: state.coverage, position: state.appliedIndex),
            on: state.spread, at: now,
            trusted: now)
        var findings = late.missingData(in: state)
        while try late.commands(for: state).count(where: {
            apply(try Command(decoding: $0.encoded)) == nil
        }) > 0 {}
        findings += late.missingChanges(in: state, hasOtherChanges: false)
        trace += Set(findings.map { "  \(holder.storageID) has \($0.item.name)" }).sorted()
        if !findings.isEmpty {
            findingCount += findings.count
            try require(.disk(.renewRecovery(directory.id)))
        }
        holder.epoch = epoch
        return holder
    }
}
