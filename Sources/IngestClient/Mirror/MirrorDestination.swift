import IngestAPI
import Multiformats

/// Makes the changes of a mirror, or only reports them in a dry run.
struct MirrorDestination {
    typealias Outcome = PinMirror.Outcome

    let source: ServiceClient
    let context: UploadContext
    /// The redundancy and shard size of new pins.
    let storage: AddParameters
    let isDryRun: Bool
    /// The roots that a dry run has reported as copied.
    var planned: Set<CID> = []
    /// The datasets whose own newest version has been displaced.
    var diverged: Set<String> = []

    var client: ServiceClient { context.client }

    /// The token's own dataset.
    func history(named name: String) async throws -> MirrorHistory {
        try await retrying {
            guard let entry = try await client.ownDataset(named: name) else {
                return MirrorHistory()
            }
            return try await client.mirroredHistory(of: entry)
        }
    }

    /// Call it before the newest version is displaced, because retention may then remove it.
    mutating func protect(_ newest: MirroredPin, from origin: MirrorComparison.Origin) async throws
    {
        let reference = "\(newest.name)@\(newest.number)"
        switch origin {
        case .shared, .removedAtSource: break
        case .own:
            diverged.insert(newest.name)
            let name = ConflictTag.name(for: newest)
            if !newest.tags.contains(name) {
                try await tag(newest.number, of: newest.name, as: name, isMoved: false)
            }
            context.notify(
                "warning: '\(newest.name)' has changed on both sides; \(reference) exists only at "
                    + "the destination, and \(isDryRun ? "would be" : "is") kept there with the tag "
                    + "\(name); copy what you need from it, then run `ingest-cli dataset untag`")
        }
    }

    mutating func perform(_ step: MirrorPlan.Step, for pin: MirroredPin) async throws -> Outcome {
        var wanted = pin
        wanted.version.number = step.number
        switch step {
        case .add: return try await add(wanted)
        case .keep(let copy): return try await update(copy, to: wanted)
        case .restore(let copy):
            context.notify(
                "the destination has removed \(copy.name)@\(copy.number), which the source still "
                    + "has, so it \(isDryRun ? "would be" : "is") restored")
            guard !isDryRun else { return .updated }
            _ = try await retrying {
                try await client.restoreVersion("\(copy.number)", of: address(of: copy))
            }
            let outcome = try await update(copy, to: wanted)
            return outcome.isUnchanged ? .updated : outcome
        }
    }

    /// Gives the token a plain pin of its own.
    ///
    /// - Parameter existing: The options of the one that it has.
    mutating func pin(_ pin: MirroredPin, over existing: MirroredPin.Options?) async throws
        -> Outcome
    {
        guard let existing else { return try await add(pin) }
        var copy = pin
        copy.options = existing
        copy.isUnavailable = try await isUnavailable(pin.root)
        return try await update(copy, to: pin)
    }

    /// - Parameter isMoved: Another version has the tag.
    func tag(_ number: Int, of name: String, as tag: String, isMoved: Bool) async throws {
        guard !isDryRun else { return }
        // The caller's own dataset takes precedence, and it has a version by now.
        let dataset = DatasetAddress(name)
        if isMoved { _ = try await retrying { try await client.removeTag(tag, from: dataset) } }
        _ = try await retrying { try await client.addTag(tag, to: "\(number)", of: dataset) }
    }

    private mutating func add(_ pin: MirroredPin) async throws -> Outcome {
        if planned.contains(pin.root) { return .updated }
        let stored = try await retrying { try await client.rootPin(pin.root) }
        guard let stored, try CID(stored.cid) == pin.root, try await !isUnavailable(pin.root) else {
            return try await transfer(pin, parameters(for: pin, isNew: true), over: stored?.cid)
        }
        try await claim(pin, parameters(for: pin, isNew: true))
        return .updated
    }

    /// Repeating an add changes the options of the same version or plain pin.
    private mutating func update(_ copy: MirroredPin, to pin: MirroredPin) async throws -> Outcome {
        var wanted = copy
        wanted.totals = pin.totals
        wanted.options = pin.options.map { copy.options?.merging($0) ?? $0 }
        let parameters = self.parameters(for: wanted, isNew: false)
        if copy.isUnavailable, !planned.contains(copy.root) {
            return try await transfer(wanted, parameters, over: copy.root.description)
        }
        if !isDryRun {
            try await makeCopy(copy.root, parameters, over: nil).discardEarlierUpload()
        }
        guard wanted.options != copy.options else { return .unchanged }
        try await claim(wanted, parameters)
        return .updated
    }

    /// Adds a root that the destination stores.
    private func claim(_ pin: MirroredPin, _ parameters: AddParameters) async throws {
        guard !isDryRun else { return }
        let copy = makeCopy(pin.root, parameters, over: pin.root.description)
        guard !pin.name.isEmpty else {
            // An upload with the root as its base sends no content.
            _ = try await copy.run()
            return
        }
        try await copy.discardEarlierUpload()
        let options = parameters.pin.queryItems.filter { $0.name != "name" }
        _ = try await retrying {
            try await client.addVersion(
                root: pin.root.description, to: DatasetAddress(pin.name), options: options)
        }
    }

    /// - Parameter existing: The destination's CID of the same root, which serves as the base.
    private mutating func transfer(
        _ pin: MirroredPin, _ parameters: AddParameters, over existing: String?
    )
        async throws -> Outcome
    {
        guard try await retrying({ try await source.rootPin(pin.root) }) != nil else {
            return .vanished
        }
        guard !isDryRun else {
            planned.insert(pin.root)
            return .copied(sentByteCount: 0)
        }
        let outcome = try await makeCopy(pin.root, parameters, over: existing).run()
        return .copied(sentByteCount: outcome.sentByteCount)
    }

    private func parameters(for pin: MirroredPin, isNew: Bool) -> AddParameters {
        var parameters = isNew ? storage : AddParameters()
        parameters.pin.name = pin.name
        parameters.pin.metadata = pin.options?.metadata ?? [:]
        parameters.pin.expiry = pin.options?.expiry.map { .at($0) }
        parameters.pin.version = pin.version
        parameters.totals = pin.totals
        return parameters
    }

    private func makeCopy(_ root: CID, _ parameters: AddParameters, over existing: String?)
        -> SourceUpload
    {
        var context = context
        if let existing { context.base = .root(existing) }
        // An upload for another version of the same root must not be resumed.
        let version = parameters.pin.version.number.map { [parameters.pin.name, "\($0)"] } ?? []
        let options = storage.queryItems.map { QueryString.encode([$0]) }
        return SourceUpload(
            RemoteDAG(root, from: source), parameters,
            identity: ["mirror", client.addressList, "\(root)"] + version + options, in: context)
    }

    private func isUnavailable(_ root: CID) async throws -> Bool {
        try await retrying { try await client.pin(root.description).health == "unavailable" }
    }

    func retrying<Value>(_ request: () async throws -> Value) async throws -> Value {
        try await context.retrying(request)
    }

    private func address(of copy: MirroredPin) -> DatasetAddress {
        DatasetAddress(copy.name, owner: copy.owner ?? "none")
    }
}
