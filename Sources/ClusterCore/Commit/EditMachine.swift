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
        /// The newest version; `nil` if the dataset has none.
        package let version: Claim?
        package let base: RootRecord?
        /// The writes that a commit applies, oldest first.
        package let writes: [DraftWrite]
        package let draftCIDOptions: String?
        /// Whether a stack of the base, the writes and the edit's own layers is within the limit.
        package let mayStack: Bool
    }

    package enum Step: Sendable {
        /// Gives the merge of layers time. Call `next` again afterwards.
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

    private let options: UploadOptions
    private let seed: UInt64
    /// Short, because a writer that has lost often must not wait longer than its competitors.
    private var backoff = Backoff(first: .milliseconds(10), limit: .milliseconds(100))
    private var hasWaited = false
    private var conflictCount: UInt64 = 0
    private var retryCount = 0

    /// - Parameters:
    ///   - options: For a commit, the request names the draft and sets `commitsDraft`.
    ///   - seed: Determines the jitter.
    package init(options: UploadOptions, seed: UInt64) {
        self.options = options
        self.seed = seed
    }

    /// - Parameter state: Includes all commands that were acknowledged before the call.
    /// - Throws: If the caller's own condition on the version does not hold.
    package mutating func next(in state: PinsetState) throws(Refusal) -> Step {
        try state.checkRequest(of: options)
        let dataset = state.dataset(
            named: options.name, owner: options.owner.map(state.currentOwner))
        let version = dataset.flatMap { state.version(.latest, of: $0.id) }
        let base = version.flatMap { state.record(of: $0) }
        var draft: Draft?
        if options.request?.commitsDraft == true {
            guard let dataset, let name = options.request?.draft else { return .noDraft }
            draft = state.draft(DraftID(dataset: dataset.id, name: name))
            if draft == nil { return .noDraft }
        }
        let writes = draft?.writes ?? []
        let layerCount = base.map { state.layers(of: $0.upload).count } ?? 0
        if layerCount > Self.undelayedLayerCount, !hasWaited {
            hasWaited = true
            let delay = Self.delayPerLayer * (layerCount - Self.undelayedLayerCount)
            return .wait(min(delay, Self.longestDelay))
        }
        var attempted = options
        attempted.base = base?.upload
        attempted.sources = writes.map(\.id) + options.sources
        attempted.request?.expectedVersion = version?.version?.number ?? 0
        let addedCount = writes.reduce(options.sources.count + 1) { $0 + $1.layers.count }
        return .attempt(
            Attempt(
                options: attempted, version: version, base: base, writes: writes,
                draftCIDOptions: draft?.cidOptions,
                mayStack: layerCount + addedCount <= PinsetState.stackLayerLimit))
    }

    /// - Parameter refusal: Of a command of the last attempt, whose upload the caller has aborted.
    /// - Returns: The delay before `next`, or `nil` if the edit fails with this refusal.
    package mutating func retryDelay(after refusal: Refusal) -> Duration? {
        switch refusal {
        case .catalog(.versionConflict): break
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
