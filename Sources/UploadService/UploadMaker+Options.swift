import IngestAPI
import PeerRuntime
import Pinset
import ShardPlanner
import ShardStorage

/// Turns the parameters of an add and the requesting token into the options of its claim.
extension UploadMaker {
    /// Checks everything that does not depend on the content, and applies the dataset's policy.
    ///
    /// - Parameters:
    ///   - token: `nil` without access control.
    ///   - owner: Replaces the token's owner. The caller must have authorized that.
    ///   - isHypothetical: The cluster need not have enough servers for the erasure code, and the
    ///     token need not be allowed to lower the dataset's redundancy.
    package func options(
        for parameters: AddParameters, by token: TokenRecord?, owner: String? = nil,
        isHypothetical: Bool = false
    ) async throws -> UploadOptions {
        let pin = parameters.pin
        try Self.checkRestriction(of: token, name: pin.name)
        if pin.replication.isAutomatic {
            try await peer.versions.require(version: 10, for: "automatic redundancy")
        }
        let options = try await refusing {
            try await peer.driver.read(.applied) { state in
                let options = try self.options(
                    for: parameters, author: token?.id, owner: owner ?? token?.owner,
                    mayLower: isHypothetical || token?.mayLowerRedundancy != false, in: state)
                try state.checkRequest(of: options)
                return options
            }
        }
        // The name of a dataset that is identified by its ID may have changed.
        guard token?.admits(name: options.name) != false else {
            throw CommandRefused(refusal: .catalog(.datasetGone(pin.name)))
        }
        if options.policy.erasure != nil, !isHypothetical {
            try await checkErasure(of: options.policy)
        }
        if options.compresses { try BlockCodec.checkAvailable() }
        if pin.compress == false { try await checkDecompression(with: options, by: token) }
        return options
    }

    package func options(
        for pin: PinParameters, by token: TokenRecord?, owner: String? = nil,
        isHypothetical: Bool = false
    ) async throws -> UploadOptions {
        var parameters = AddParameters()
        (parameters.format, parameters.pin) = (.car, pin)
        return try await options(
            for: parameters, by: token, owner: owner, isHypothetical: isHypothetical)
    }

    func intent(of pin: PinParameters, by token: TokenRecord?) -> AddIntent {
        let setsBoth = pin.erasure != nil || pin.replication.isAutomatic
        return AddIntent(
            isAdmin: token?.isAdmin ?? !owners.hasAccessControl,
            setsReplicationMin: pin.replication.minimum != 0 || setsBoth,
            setsReplicationMax: pin.replication.maximum != 0 || setsBoth)
    }

    private func options(
        for parameters: AddParameters, author: String?, owner: String?, mayLower: Bool,
        in state: PinsetState
    ) throws -> UploadOptions {
        let pin = parameters.pin
        var options = UploadOptions(
            name: pin.name, policy: try defaults.policy(for: pin, in: state),
            shardLimitByteCount: parameters.isSharded
                ? pin.requestedShardByteLimit ?? defaultShardByteLimit : nil, coordinator: peer.id,
            metadata: PinMetadata(pin.metadata), origins: pin.origins)
        switch pin.expiry {
        case .at(let time): options.expireAt = LogTime(time)
        case .after(let span): options.lifetime = Int(span / .milliseconds(1))
        case nil: break
        }
        if let owner { options.owner = state.currentOwner(owner) }
        var request = ClaimRequest(parameters, author: author)
        let id = parameters.datasetID.map(DatasetID.init)
        let existing = state.dataset(id, orNamed: pin.name, owner: options.owner)
        let kept = existing.flatMap {
            $0.policy.compresses ?? ($0.lastNumber > 0 ? false : nil)
        }
        options.compresses = pin.compress ?? kept ?? compressesByDefault
        request.setsCompression = pin.compress != nil
        // The default becomes the policy of a new dataset, but changes no existing plain pin.
        let adoptsDefault = kept == nil && compressesByDefault && !pin.name.isEmpty
        if var dataset = existing {
            options.name = dataset.name
            dataset.policy.redundancy = state.redundancy(of: dataset)
            options.policy = try defaults.policy(for: pin, continuing: dataset, in: state)
            request.inheritsAllocations = !pin.setsAllocations
            if !request.setsShardLimit, let limit = dataset.policy.shardLimitByteCount {
                options.shardLimitByteCount = limit == 0 ? nil : limit
            }
        } else if id != nil {
            throw Refusal.catalog(.datasetGone(pin.name))
        }
        request.isEdit = parameters.target != nil
        request.refusesWeakerPlacement = refusesWeakerPlacement
        request.keepsNamesUnique = !pin.name.isEmpty && names.requiresUniqueNames
        request.keepsRedundancy = !mayLower && pin.setsPolicy && state.refusesLowering
        options.request = request
        options = state.bindingDataset(options)
        if request.keepsRedundancy { try state.checkKeepsRedundancy(writingWith: options) }
        if parameters.target?.draft != nil {
            options = state.deferringOptions(options, intent: intent(of: pin, by: nil))
        }
        // A draft does not record the default, which would override the option of an earlier write.
        if adoptsDefault { options.request?.setsCompression = true }
        return options
    }

    /// - Throws: If the dataset would exceed its owner's quota without compression.
    private func checkDecompression(with options: UploadOptions, by token: TokenRecord?)
        async throws
    {
        let caller = PinCaller(token: token?.owner, isAdmin: token?.isAdmin ?? true)
        try await owners.withinQuotas(requestedBy: caller) { state in
            state.dataset(writtenWith: options).map(state.charges(ofDecompressing:)) ?? [:]
        } perform: {
        }
    }

    /// - Throws: If the cluster cannot store shards with the policy's erasure code.
    private func checkErasure(of policy: AllocationPolicy) async throws {
        try await refusing { try await peer.driver.read { try $0.checkHosts(for: policy) } }
    }

    /// Reports what the state would refuse as if it had been proposed.
    func refusing<Value>(_ check: () async throws -> Value) async throws -> Value {
        do {
            return try await check()
        } catch let refusal as Refusal {
            throw CommandRefused(refusal: refusal)
        }
    }
}

extension PinParameters {
    fileprivate var setsPolicy: Bool {
        erasure != nil || replication.isAutomatic || replication.minimum != 0
            || replication.maximum != 0 || setsAllocations
    }
}

extension ClaimRequest {
    fileprivate init(_ parameters: AddParameters, author: String?) {
        let version = parameters.pin.version
        self.init()
        self.author = author
        setsShardLimit = parameters.pin.requestedShardByteLimit != nil || !parameters.isSharded
        guard !parameters.pin.name.isEmpty else { return }
        message = version.message
        expectedVersion = version.expectedVersion
        batch = version.batch
        number = version.number
        createdAt = version.createdAt.map { LogTime($0) }
        cidOptions = version.cidOptions
        if cidOptions == nil, parameters.format != .car { cidOptions = parameters.cidOptions }
    }
}
