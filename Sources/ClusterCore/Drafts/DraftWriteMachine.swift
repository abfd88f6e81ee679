import Multiformats
import Pinset
import ShardPlanner

/// Decides how a batch of requests becomes one write of a draft (RFC 0025).
///
/// The requests are checked against the local state, which may be stale. No result is final until
/// the log confirms that position: by accepting the write or, if nothing is written, by a catch-up.
/// A driver performs each action and sends the resulting event, until the action is `acknowledge`
/// or `respond`. After an error it aborts the upload, if there is one.
package struct DraftWriteMachine: Sendable {
    /// The outcome of checking all requests of the batch, in order.
    package struct Check: Equatable, Sendable {
        package let position: DraftPosition
        /// The numbers of the requests that passed and have changes.
        package let accepted: [Int]
        /// Identifies their changes, if those depend on the position.
        package let run: CID?

        package init(position: DraftPosition, accepted: [Int], run: CID?) {
            self.position = position
            self.accepted = accepted
            self.run = run
        }
    }

    package enum Event: Equatable, Sendable {
        case start
        case checked(Check)
        case written(DraftCommit)
        /// Instead of `written`, if the command that sealed the upload has also written it.
        case completed(UploadID)
        case refused(Refusal)
        /// Any other action has ended.
        case done
    }

    package enum Action: Equatable, Sendable {
        /// A failure is ignored.
        case merge(DraftMerge)
        case check
        /// Stores the accepted requests of the last check in a new upload, and seals it with the
        /// `completion(of:)` its commit.
        case write
        /// Retries until the outcome is known. The upload stays open after a refusal.
        case propose(Command)
        /// Aborts the upload, whose content is outdated.
        case abort
        case catchUp
        case wait(Duration)
        /// Records the write of this upload, and then responds.
        case acknowledge(UploadID)
        /// Responds with the results of the last check.
        case respond
    }

    private enum Phase: Sendable {
        case preparing, confirming, proposing
    }

    /// From this many writes on, the merge worker is behind and the writer merges first.
    package static let crowdedWriteCount = Draft.writeLimit / 4
    /// Each conflict means that another writer has succeeded, so few batches need many attempts.
    private static let attemptLimit = 256
    private static let delayWhenFull = Duration.milliseconds(100)

    private let options: UploadOptions
    private let draft: String
    private let crowdedWriteCount: Int
    private var phase = Phase.preparing
    private var check: Check?
    private var written: (check: Check, commit: DraftCommit)?
    private var attemptCount = 0
    /// The state includes every write that was acknowledged before the requests arrived.
    private var isCurrent = false

    /// - Parameter options: Their request names the draft.
    package init(options: UploadOptions, crowdedWriteCount: Int = Self.crowdedWriteCount) {
        guard let draft = options.request?.draft else { preconditionFailure("no draft is named") }
        self.options = options
        self.draft = draft
        self.crowdedWriteCount = crowdedWriteCount
    }

    /// - Throws: The refusal with which the batch fails. Nothing has been written to the draft.
    package mutating func step(_ event: Event, in state: PinsetState) throws(Refusal) -> Action {
        switch event {
        case .start: return mergeIfCrowded(in: state)
        case .checked(let result):
            check = result
            return proceed(with: result, in: state)
        case .written(let commit):
            guard let check else { preconditionFailure("a write follows a check") }
            written = (check, commit)
            return proceed(with: check, in: state)
        case .completed(let upload): return .acknowledge(upload)
        case .refused(let refusal): return try retry(after: refusal, in: state)
        case .done: return try resume(in: state)
        }
    }

    /// The write of the requests that have passed the last check.
    package func completion(of commit: DraftCommit) -> FinalSeal.Completion {
        guard let check else { preconditionFailure("a write follows a check") }
        return .write(commit, after: commit.extendsDraft ? nil : check.position)
    }

    private mutating func proceed(with check: Check, in state: PinsetState) -> Action {
        guard let written else {
            guard check.accepted.isEmpty else { return .write }
            if isCurrent { return .respond }
            phase = .confirming
            return .catchUp
        }
        guard written.check.accepted == check.accepted, written.check.run == check.run else {
            self.written = nil
            return .abort
        }
        // The log would refuse the write, and a check costs less than finding that out.
        if !written.commit.extendsDraft, position(in: state) != check.position,
            attemptCount < Self.attemptLimit / 2
        {
            attemptCount += 1
            return .check
        }
        phase = .proposing
        return .propose(completion(of: written.commit).command)
    }

    private mutating func resume(in state: PinsetState) throws(Refusal) -> Action {
        let completed = phase
        phase = .preparing
        if completed == .proposing, let written { return .acknowledge(written.commit.upload) }
        guard completed == .confirming else { return .check }
        isCurrent = true
        try state.checkRequest(of: options)
        return position(in: state) == check?.position ? .respond : .check
    }

    private func position(in state: PinsetState) -> DraftPosition {
        state.draftPosition(of: draft, in: state.dataset(writtenWith: options)?.id)
    }

    private mutating func retry(after refusal: Refusal, in state: PinsetState) throws(Refusal)
        -> Action
    {
        phase = .preparing
        isCurrent = true
        attemptCount += 1
        guard attemptCount < Self.attemptLimit else { throw refusal }
        switch refusal {
        case .catalog(.draftChanged): return .check
        case .catalog(.draftFull):
            let next = mergeIfCrowded(in: state)
            return next == .check ? .wait(Self.delayWhenFull) : next
        default: throw refusal
        }
    }

    private func mergeIfCrowded(in state: PinsetState) -> Action {
        guard let current = state.draft(writtenWith: options),
            current.writes.count >= crowdedWriteCount,
            let merge = DraftMerge.due(in: [current], of: state, at: current.updatedAt).first
        else { return .check }
        return .merge(merge)
    }
}
