import IngestAPI
import Pinset

/// An import endangers no data, so it is never an issue.
extension HealthModel {
    var importNotes: [String] {
        let (running, stopped) = (observed.imports.runningCount, observed.imports.stoppedCount)
        var notes = running > 0 ? ["\(running.counting("import")) in progress"] : []
        if stopped > 0 {
            notes.append(
                "\(stopped.counting("import")) stopped with uncommitted data; see `ingest-cli imports`, "
                    + "and rerun or cancel")
        }
        if observed.imports.orphanCount > 0 {
            notes.append(
                "\(observed.imports.orphanCount.counting("import")) from before a recovery left "
                    + "uncommitted data; rerun, or discard the drafts in the recovery's report")
        }
        return notes
    }
}

struct ImportSurvey: Sendable {
    var runningCount = 0
    /// Those that keep a draft.
    var stoppedCount = 0
    /// Drafts without a job.
    var orphanCount = 0
}

extension ImportSurvey {
    init(_ state: PinsetState) {
        let jobs = state.importJobs
        self.init(
            runningCount: jobs.count(where: \.isRunning),
            stoppedCount: jobs.count { state.keptDraft(of: $0) != nil },
            orphanCount: Set(state.allDrafts.map(\.id).filter(\.isImport))
                .subtracting(jobs.map(\.draft)).count)
    }
}
