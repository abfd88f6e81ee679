import FileImport
import IngestAPI
import Multiformats

/// Copies versions and plain pins to another service, and keeps the order of the versions.
///
/// It removes nothing there: no version, pin, metadata key or lifetime.
package struct PinMirror {
    package enum Outcome {
        case copied(sentByteCount: Int)
        /// The content was there, but a version, plain pin, tag, option or attribute was missing.
        case updated
        case unchanged
        /// The pin was removed from the source after it was listed.
        case vanished
        case failed(any Error)

        var isUnchanged: Bool { if case .unchanged = self { true } else { false } }
        var isVanished: Bool { if case .vanished = self { true } else { false } }
    }

    /// The version is the number at the source, if it has one.
    package typealias Reporter = (_ root: CID, _ name: String, _ version: Int?, Outcome) throws ->
        Void

    private let source: ServiceClient
    private let context: UploadContext
    private let storage: AddParameters
    /// Selects the pins of one owner at the source.
    package var owner: String?
    package var copiesLatestOnly = false
    package var isDryRun = false

    /// - Parameter storage: The redundancy and shard size of new pins.
    package init(from source: ServiceClient, to context: UploadContext, storage: AddParameters) {
        self.source = source
        self.context = context
        self.storage = storage
    }

    /// Continues after the failure of a single pin.
    ///
    /// - Parameter references: Datasets, versions or root CIDs; empty for everything.
    package func run(_ references: [String], report: Reporter) async throws -> MirrorGaps {
        var destination = try await connect()
        var gaps = MirrorGaps()
        let origin = MirrorSource(client: source, owner: owner)
        // Before the versions are listed, so that a concurrent commit cannot be missed by both.
        gaps.uncommitted = try await reviewDrafts(among: references)
        let selections = try await retrying {
            try await origin.select(references, drafted: gaps.uncommitted)
        }
        for (name, selection) in selections.sorted(by: { $0.key < $1.key }) {
            let history = try await retrying { try await origin.history(named: name, selection) }
            let pins = history.live
            let positions = selection.positions(
                in: pins, latestOnly: copiesLatestOnly && !name.isEmpty)
            let selected = positions.sorted().map { pins[$0] }
            if name.isEmpty {
                try await copyPlainPins(selected, to: &destination, report)
            } else if selection.owners.count > 1 {
                let error = SourceError(
                    "several owners use this name, and their versions would merge; select one with --owner"
                )
                for pin in selected {
                    try report(pin.root, name, pin.version.number, .failed(error))
                }
            } else {
                try await copyVersions(history, at: positions, of: name, to: &destination, report)
            }
        }
        gaps.diverged = destination.diverged.sorted()
        return gaps
    }

    /// Returns the datasets whose S3 objects need a commit, and mentions the other drafts.
    private func reviewDrafts(among references: [String]) async throws -> [String] {
        var uncommitted: [String] = []
        for draft in try await retrying({ try await source.drafts(of: nil, owner: owner) }) {
            let isWhole = references.isEmpty || references.contains(draft.dataset)
            if isWhole, draft.needsCommit {
                uncommitted.append(draft.dataset)
            } else if isWhole || references.contains(draft.dataset + "@latest") {
                context.notify(
                    "\(draft.dataset) has uncommitted changes in draft \(draft.name), which are not "
                        + "mirrored; run `ingest-cli commit` at the source to include them")
            }
        }
        return uncommitted
    }

    private func connect() async throws -> MirrorDestination {
        let client = context.client
        // One attempt for both, so that a mistyped address is not retried after the other responded.
        let identities = try await retrying { try await [source.identity(), client.identity()] }
        let (origin, target) = (identities[0], identities[1])
        guard origin.id != target.id, !target.clusterPeers.contains(origin.id) else {
            throw SourceError("\(source.address) and \(client.address) are the same cluster")
        }
        return MirrorDestination(
            source: source, context: context, storage: storage, isDryRun: isDryRun)
    }

    private func copyPlainPins(
        _ pins: [MirroredPin], to destination: inout MirrorDestination, _ report: Reporter
    ) async throws {
        var own: [CID: MirroredPin.Options] = [:]
        if !pins.isEmpty {
            own = try await retrying {
                try await context.client.plainPinOptions([QueryItem(name: "own", value: "true")])
            }
        }
        for listed in pins {
            let outcome = try await attempt(listed) { pin in
                try await destination.pin(pin, over: own[pin.root])
            }
            try report(listed.root, "", nil, outcome)
        }
    }

    private func copyVersions(
        _ history: MirrorHistory, at positions: Set<Int>, of name: String,
        to destination: inout MirrorDestination, _ report: Reporter
    ) async throws {
        let existing = try await destination.history(named: name)
        let tags = Dictionary(existing.live.flatMap { pin in pin.tags.map { ($0, pin) } }) { $1 }
        var plan = MirrorPlan(history, selected: positions, at: existing)
        let comparison = plan.comparison
        if comparison.isDestinationAhead, let newest = existing.live.last {
            context.notify(
                "the destination is ahead: \(name)@\(newest.number) stays its newest version; "
                    + "mirror in the other direction to update the source")
        }
        if history.hasLock(at: positions, missingFrom: existing) {
            context.notify(
                "\(name) has locked versions, but locks are not mirrored; run "
                    + "`ingest-cli dataset lock` at the destination to protect the copies")
        }
        var attributes = AttributeCopy(to: destination)
        for entry in plan.entries {
            let step = plan.step(for: entry)
            if case .keep(let copy) = step, !entry.isSelected {
                attributes.note(entry.pin, copy: copy)
                plan.complete(step, for: entry)
                continue
            }
            let outcome = try await attempt(entry.pin) { pin in
                if let newest = plan.displacedVersion(by: step) {
                    try await destination.protect(newest, from: comparison.origin(of: newest))
                }
                let outcome = try await destination.perform(step, for: pin)
                if outcome.isVanished { return outcome }
                plan.complete(step, for: entry)
                let lackedAttributes = try await attributes.run(
                    for: pin, after: step, isNewest: entry.isNewest)
                let missing = pin.tags.filter { tag in
                    entry.isSelected && !ConflictTag.matches(tag)
                        && tags[tag].map { comparison.isCopy($0, of: pin) } != true
                }
                for tag in missing {
                    try await destination.tag(
                        step.number, of: name, as: tag, isMoved: tags[tag] != nil)
                }
                return outcome.isUnchanged && (lackedAttributes || !missing.isEmpty)
                    ? .updated : outcome
            }
            try report(entry.pin.root, name, entry.pin.version.number, outcome)
        }
    }

    /// Completes a listed pin with its options, and turns an error of this pin alone into an outcome.
    private func attempt(
        _ listed: MirroredPin, _ body: (MirroredPin) async throws -> Outcome
    ) async throws -> Outcome {
        do {
            var pin = listed
            if pin.options == nil {
                guard let found = try await retrying({ try await source.rootPin(listed.root) })
                else { return .vanished }
                pin.options = MirroredPin.Options(found)
            }
            return try await body(pin)
        } catch  where !Task.isCancelled && !Self.affectsAllPins(error) {
            return .failed(error)
        }
    }

    private static func affectsAllPins(_ error: any Error) -> Bool {
        switch error {
        case UploadInterruption.stillOpen(_, let cause): affectsAllPins(cause)
        case let error as MirrorSourceError: affectsAllPins(error.cause)
        case let error as ClientError: error.isOfService || error.errorCode == .unauthorized
        default: false
        }
    }

    private func retrying<Value>(_ request: () async throws -> Value) async throws -> Value {
        var retries = context.retries
        return try await retries.run(request)
    }
}
