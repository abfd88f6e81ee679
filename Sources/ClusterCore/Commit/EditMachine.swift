import AsyncSupport
import Pinset
import ShardPlanner

/// Decides what each attempt of an edit or a draft commit builds on, and whether another follows.
///
/// An attempt is one upload, which commits only while its base is the newest version (RFC 0025).
package struct EditMachine: Sendable {
    package struct Attempt: Sendable {
        /// With the base, the expected version and, as sources, the draft's writes.
        package var options: UploadOptions
        /// With the options that the writes of a commit have deferred.
        package var intent: AddIntent?
        /// The newest version; `nil` if the dataset has none.
        package let version: Claim?
        package let base: RootRecord?
        /// The writes that a commit applies, oldest first.
        package let writes: [DraftWrite]
        /// That of their draft.
        package let lastCommit: Draft.PartialCommit?
        /// Whether a stack of the base, the writes and the edit's own layers is within the limit.
        package let mayStack: Bool
        /// Only a flat version waits for repair to give its shards a higher redundancy.
        package let needsStrengthening: Bool
    }

    package enum Step: Sendable {
        /// Gives a merge, a compaction or another edit time. Call `next` again afterwards.
        case wait(Duration)
        case attempt(Attempt)
        /// The draft to commit does not exist.
        case noDraft
    }

    /// Each further layer of the base delays an edit by `delayPerLayer`.
    private static let undelayedLayerCount = 64
    private static let delayPerLayer = Duration.milliseconds(10)
    private static let longestDelay = Duration.seconds(5)
    /// For refusals that do not prove that another edit has succeeded.
    private static let retryLimit = 32

    private static let yieldDelay = Duration.milliseconds(20)
    /// An edit waits for the last step of a compaction for at most 30 seconds.
    private static let pauseLimit = 1500

    private var options: UploadOptions
    private let intent: AddIntent?
    private let seed: UInt64
    private let isDryRun: Bool
    /// Short, because a writer that has lost often must not wait longer than its competitors.
    private var backoff = Backoff(first: .milliseconds(10), limit: .milliseconds(100))
    private var hasWaited = false
    private var conflictCount: UInt64 = 0
    private var lostCount = 0
    private var pauseCount = 0
    private var retryCount = 0

    /// - Parameters:
    ///   - options: For a commit, the request names the draft and sets `commitsDraft`.
    ///   - seed: Determines the jitter.
    ///   - isDryRun: Nothing is committed, so no step waits.
    package init(
        options: UploadOptions, intent: AddIntent? = nil, seed: UInt64, isDryRun: Bool = false
    ) {
        self.isDryRun = isDryRun
        self.options = options
        self.intent = intent
        self.seed = seed
    }

    /// - Parameter state: Includes all commands that were acknowledged before the call.
    /// - Throws: If the caller's own condition on the version does not hold.
    package mutating func next(in state: PinsetState) throws(Refusal) -> Step {
        try state.checkRequest(of: options)
        options = state.bindingDataset(options)
        let dataset = state.dataset(writtenWith: options)
        if let dataset, !isDryRun, pauseCount < Self.pauseLimit, state.areEditsPaused(in: dataset) {
            pauseCount += 1
            return .wait(Self.yieldDelay)
        }
        let version = dataset.flatMap { state.version(.latest, of: $0.id) }
        let base = version.flatMap { state.record(of: $0) }
        var writes: [DraftWrite] = []
        var lastCommit: Draft.PartialCommit?
        if options.request?.commitsDraft == true {
            guard let draft = state.draft(writtenWith: options) else { return .noDraft }
            writes = draft.writes
            lastCommit = draft.lastCommit
        }
        let layerCount = base.map { state.layers(of: $0.upload).count } ?? 0
        if layerCount > Self.undelayedLayerCount, !hasWaited, !isDryRun {
            hasWaited = true
            let delay = Self.delayPerLayer * (layerCount - Self.undelayedLayerCount)
            return .wait(min(delay, Self.longestDelay))
        }
        var (attempted, intent) = (options, intent)
        attempted.base = base?.upload
        attempted.sources = writes.map(\.id) + options.sources
        attempted.request?.expectedVersion = version?.version?.number ?? 0
        attempted.request?.isEdit = true
        attempted.request?.conflictCount = lostCount
        if !isDryRun, state.mustYield(attempted) { return .wait(Self.yieldDelay) }
        let deferred = DatasetPolicy(deferredBy: writes)
        if !writes.isEmpty {
            attempted.request?.deferred = deferred
            // The raise may have replaced a deferred option that was stronger than the old policy.
            attempted.policy = state.policy(ofCommit: attempted, intent: intent)
        }
        deferred?.specify(
            in: &attempted, intent: &intent, members: (state.members + state.holders).map(\.peer))
        let listed = [base?.upload].compactMap(\.self) + writes.map(\.id)
        let addedCount = writes.reduce(options.sources.count + 1) { $0 + $1.layers.count }
        return .attempt(
            Attempt(
                options: attempted, intent: intent, version: version, base: base, writes: writes,
                lastCommit: lastCommit,
                mayStack: layerCount + addedCount <= PinsetState.stackLayerLimit,
                needsStrengthening: state.needsStrengthening(listed, for: attempted)))
    }

    /// - Parameter refusal: Of a command of the last attempt, whose upload the caller has aborted.
    /// - Returns: The delay before `next`, or `nil` if the edit fails with this refusal.
    package mutating func retryDelay(after refusal: Refusal) -> Duration? {
        switch refusal {
        case .catalog(.versionConflict): lostCount += 1
        case .catalog(.editInProgress): break
        case .catalog(.draftChanged), .baseUnavailable, .uploadExists:
            retryCount += 1
            guard retryCount <= Self.retryLimit else { return nil }
        default: return nil
        }
        conflictCount += 1
        // Multiplicative hashing spreads the delays of writers that were refused together.
        let mixed = (seed &+ conflictCount) &* 0x9E37_79B9_7F4A_7C15
        return backoff.next() * Int(mixed >> 56) / 256
    }
}
