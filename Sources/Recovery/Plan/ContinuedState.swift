import Pinset
import ShardStorage

/// A state that may be older than the disks, prepared for a new epoch. What the disks have beyond it
/// stays able to win: the daemon takes it in or reports it, and a later rebuild merges it.
struct ContinuedState {
    enum Origin {
        case backup
        /// The state of a peer that has lost its quorum, with the records of any peers.
        case survivor([RootRecordFile])
        case export
    }

    private(set) var state: PinsetState
    /// The last position of the previous epoch.
    private(set) var applied: LogIndex
    /// False if the saved state can stay.
    private(set) var isChanged = true
    private(set) var suspended: SuspendedDeletions?
    private(set) var interrupted: [UploadRecord] = []
    private(set) var missed: MissedWrites?
    /// Why no write was restored from the records. That must not prevent the recovery.
    private(set) var failure: (any Error)?
    /// Whether this server's disks show later changes.
    private(set) var isOutdated = false

    /// - Parameter facts: Those of this server's data directory and disks.
    init(_ older: PinsetState, from origin: Origin, facts: FactTable, at now: LogTime) throws {
        (state, applied) = (older, older.appliedIndex)
        switch origin {
        case .backup:
            suspended = SuspendedDeletions(in: &state, at: now)
            interrupted = state.forgetOpenUploads()
        case .survivor(let records):
            do { missed = try MissedWrites(of: older, in: records) } catch { failure = error }
            state = missed?.state ?? older
            applied = state.appliedIndex
            isChanged = state.renewUndoWindows(elapsedAt: now) || missed != nil
        case .export: state.renewUndoWindows(elapsedAt: now)
        }
        let newest = facts.all.map(\.sequence).max() ?? .beforeFirst
        isOutdated = newest > applied
        guard older.rules.hasEpochs || applied.epoch > 0 || !facts.isEmpty else { return }
        var coverage = older.coverage
        coverage.extend(to: applied, complete: older.appliedIndex, with: missed?.spans ?? [])
        state.beginEpoch(
            max(applied, newest).epoch + 1, covering: coverage, knownID: older.lastCatalogID)
        isChanged = true
    }
}
