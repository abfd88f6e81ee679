import FileImport
import IngestAPI
import Multiformats

/// Copies pins to another service with their names, metadata, expiry and version order.
///
/// It removes nothing there: no pin, name, metadata key or lifetime.
package struct PinMirror {
    package enum Outcome {
        case copied(sentByteCount: Int)
        /// The options or the position among the versions changed.
        case updated
        case unchanged
        /// The pin was removed from the source after it was listed.
        case vanished
        case failed(any Error)
    }

    package typealias Reporter = (_ root: CID, _ name: String, Outcome) throws -> Void

    private let source: ServiceClient
    private let context: UploadContext
    private let storage: AddParameters
    private var acceptsTotals = true
    /// Selects the pins of one owner at the source.
    package var owner: String?
    package var copiesLatestOnly = false

    /// - Parameter storage: The redundancy and shard size of new pins.
    package init(from source: ServiceClient, to context: UploadContext, storage: AddParameters) {
        self.source = source
        self.context = context
        self.storage = storage
    }

    /// Continues after the failure of a single pin.
    ///
    /// - Parameter references: Dataset names or root CIDs; empty for all pins.
    package mutating func run(_ references: [String], report: Reporter) async throws {
        // One attempt for both, so that a mistyped address is not retried after the other responded.
        let identities = try await retrying {
            try await [source.identity(), context.client.identity()]
        }
        let (origin, destination) = (identities[0], identities[1])
        // Daemons that predate health reports also reject the totals of a CAR.
        acceptsTotals = try await retrying { try await context.client.healthReport() } != nil
        guard origin.id != destination.id, !destination.clusterPeers.contains(origin.id) else {
            throw SourceError(
                "\(source.address) and \(context.client.address) are the same cluster")
        }
        for versions in try await select(references) { try await copyVersions(versions, report) }
    }

    /// Groups of pins with one name, oldest first.
    private func select(_ references: [String]) async throws -> [[MirroredPin]] {
        let all = try await retrying { try await source.mirroredPins(named: nil, owner: owner) }
        var selected = references.isEmpty ? all : []
        for reference in references {
            // Text that is not a CID is a name.
            let cid = try? CID(reference).asV1
            let found = all.filter { cid == nil ? $0.name == reference : $0.root.asV1 == cid }
            guard !found.isEmpty, !reference.isEmpty else {
                throw SourceError(
                    "'\(reference)' is neither a dataset nor a pinned root at \(source.address)")
            }
            selected += found
        }
        var groups: [[MirroredPin]] = []
        for (name, pins) in Dictionary(grouping: selected, by: \.name).sorted(by: {
            $0.key < $1.key
        }) {
            guard !name.isEmpty, pins.count > 1 else {
                groups += pins.map { [$0] }
                continue
            }
            let roots = Set(pins.map(\.root))
            let ordered = try await retrying {
                try await source.mirroredPins(named: name, owner: owner)
            }
            groups.append(ordered.filter { roots.contains($0.root) })
        }
        return groups
    }

    private func copyVersions(_ versions: [MirroredPin], _ report: Reporter) async throws {
        guard let name = versions.first?.name else { return }
        guard Set(versions.map(\.owner)).count == 1 else {
            let error = SourceError(
                "several owners use this name, and their versions would merge; select one with --owner"
            )
            for pin in versions { try report(pin.root, name, .failed(error)) }
            return
        }
        // The destination's versions that are newer than the last one handled.
        var newer = versions.map(\.root)[...]
        if versions.count > 1 {
            let stored = try await retrying {
                try await context.client.mirroredPins(named: name, owner: nil)
            }
            newer = stored.map(\.root).filter(Set(newer).contains)[...]
        }
        if copiesLatestOnly { newer = newer.suffix(1) }
        for pin in versions.suffix(copiesLatestOnly ? 1 : versions.count) {
            let place = newer.firstIndex(of: pin.root)
            var outcome: Outcome
            do {
                let (result, wasAdded) = try await copy(pin, isInOrder: place != nil)
                outcome = result
                if wasAdded { newer = [] } else if let place { newer = newer[(place + 1)...] }
            } catch  where !Task.isCancelled && !Self.affectsAllPins(error) {
                outcome = .failed(error)
            }
            try report(pin.root, name, outcome)
        }
    }

    /// - Returns: The outcome, and whether the root became the newest version at the destination.
    private func copy(_ pin: MirroredPin, isInOrder: Bool) async throws -> (Outcome, Bool) {
        let destination = context.client
        guard let original = try await retrying({ try await source.rootPin(pin.root) }) else {
            return (.vanished, false)
        }
        guard let existing = try await retrying({ try await destination.rootPin(pin.root) }) else {
            let sentByteCount = try await makeCopy(pin, original, over: nil).run()
            // A resumed upload has the options that the pin had when the upload was opened.
            if let stored = try await retrying({ try await destination.rootPin(pin.root) }) {
                _ = try await update(stored, to: original)
            }
            return (.copied(sentByteCount: sentByteCount), true)
        }
        let isRenamed = !existing.name.isEmpty && existing.name != original.name
        if isRenamed {
            context.notify(
                "warning: \(pin.root) keeps its name '\(existing.name)' at the destination")
        }
        let isLost = try await retrying {
            try await destination.pin(existing.cid).health == "unavailable"
        }
        let copy = makeCopy(pin, original, over: existing)
        if isLost || !isInOrder && !isRenamed {
            let sentByteCount = try await copy.run()
            return (isLost ? .copied(sentByteCount: sentByteCount) : .updated, true)
        }
        try await copy.discardEarlierAttempt()
        let isChanged = try await update(existing, to: original)
        return (isChanged ? .updated : .unchanged, false)
    }

    private func makeCopy(
        _ pin: MirroredPin, _ original: PinDocument, over existing: PinDocument?
    ) -> RootCopy {
        var (parameters, context) = (existing == nil ? storage : AddParameters(), context)
        parameters.format = .car
        parameters.pin.name = original.name
        parameters.pin.metadata = original.metadata.filter { $0.key != "token" }
        parameters.pin.expiry = Self.laterExpiry(original, existing ?? original).map { .at($0) }
        if acceptsTotals { parameters.totals = pin.totals }
        if let existing {
            if !existing.name.isEmpty { parameters.pin.name = existing.name }
            context.base = .root(existing.cid)
        }
        return RootCopy(root: pin.root, source: source, parameters: parameters, context: context)
    }

    /// - Returns: Whether an option changed.
    private func update(_ existing: PinDocument, to original: PinDocument) async throws -> Bool {
        var changes = original.metadata.filter {
            $0.key != "token" && existing.metadata[$0.key] != $0.value
        }
        .map { QueryItem(name: "meta-\($0.key)", value: $0.value) }
        if existing.name.isEmpty, !original.name.isEmpty {
            changes.append(QueryItem(name: "name", value: original.name))
        }
        let expiry = Self.laterExpiry(original, existing)
        if expiry != existing.expireAt {
            changes.append(
                expiry.map { QueryItem(name: "expire-at", value: "\($0)") }
                    ?? QueryItem(name: "unset", value: "expiry"))
        }
        if changes.isEmpty { return false }
        _ = try await retrying {
            try await context.client.updatePin(existing.cid, owner: nil, changes: changes)
        }
        return true
    }

    /// `nil` if either pin is permanent.
    private static func laterExpiry(_ first: PinDocument, _ second: PinDocument) -> WallTime? {
        guard let one = first.expireAt, let other = second.expireAt else { return nil }
        return max(one, other)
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
