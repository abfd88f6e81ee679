import IngestAPI
import Multiformats

/// A destination before cluster version 3 has one pin per root. Adding it again makes it the newest.
extension MirrorDestination {
    /// - Returns: The outcome, and whether the root has its place among the versions of the name.
    mutating func copyUnnumbered(_ pin: MirroredPin, isInOrder: Bool) async throws -> (
        Outcome, isPlaced: Bool
    ) {
        guard let existing = try await retrying({ try await client.rootPin(pin.root) }) else {
            let outcome = try await transfer(pin, parameters(for: pin, isNew: true), over: nil)
            // A resumed upload has the options that the pin had when the upload was opened.
            if let stored = try await retrying({ try await client.rootPin(pin.root) }) {
                _ = try await update(stored, to: pin)
            }
            return (outcome, !outcome.isVanished)
        }
        var wanted = pin
        let isRenamed = !existing.name.isEmpty && existing.name != pin.name
        if isRenamed {
            context.notify(
                "warning: \(pin.root) keeps its name '\(existing.name)' at the destination")
            wanted.name = existing.name
        }
        wanted.options = MirroredPin.Options(existing).merging(
            pin.options ?? MirroredPin.Options(existing))
        let request = parameters(for: wanted, isNew: false)
        if try await isUnavailable(CID(existing.cid)) {
            let outcome = try await transfer(wanted, request, over: existing.cid)
            return (outcome, !isRenamed && !outcome.isVanished)
        }
        let copy = makeCopy(pin.root, request, over: existing.cid)
        if !isInOrder, !isRenamed {
            if !isDryRun { _ = try await copy.run() }
            return (.updated, true)
        }
        if !isDryRun { try await copy.discardEarlierAttempt() }
        let isUpdated = try await update(existing, to: pin)
        return (isUpdated ? .updated : .unchanged, !isRenamed)
    }

    /// - Returns: Whether an option differs.
    private func update(_ existing: PinDocument, to pin: MirroredPin) async throws -> Bool {
        let current = MirroredPin.Options(existing)
        let wanted = current.merging(pin.options ?? current)
        var changes = wanted.metadata.filter { current.metadata[$0.key] != $0.value }
            .map { QueryItem(name: "meta-\($0.key)", value: $0.value) }
        if existing.name.isEmpty, !pin.name.isEmpty {
            changes.append(QueryItem(name: "name", value: pin.name))
        }
        if wanted.expiry != current.expiry {
            changes.append(
                wanted.expiry.map { QueryItem(name: "expire-at", value: "\($0)") }
                    ?? QueryItem(name: "unset", value: "expiry"))
        }
        if !changes.isEmpty, !isDryRun {
            _ = try await retrying {
                try await client.updatePin(existing.cid, owner: nil, changes: changes)
            }
        }
        return !changes.isEmpty
    }
}
