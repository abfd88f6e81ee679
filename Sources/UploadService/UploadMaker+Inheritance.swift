import IngestAPI
import Multiformats
import Pinset

/// Gives a new version the CID options of an earlier one. The version records them itself, so it
/// does not depend on the earlier one afterwards.
extension UploadMaker {
    /// A request with one of these has chosen all of its options. The clients of ipfs-cluster always
    /// send `cid-version`, and expect the CIDs that it would compute.
    private static let choosingNames: Set = ["profile", "cid-version", "cid-options"]

    /// Completes an add of a whole version with the CID options of its dataset's newest version.
    ///
    /// - Parameter query: What `parameters` were parsed from.
    package func inheritingCIDOptions(
        _ parameters: AddParameters, query: [QueryItem], by token: TokenRecord?
    ) async throws -> AddParameters {
        let name = parameters.pin.name
        guard !name.isEmpty, parameters.target == nil, parameters.format != .car,
            !query.contains(where: { Self.choosingNames.contains($0.name) && $0.value != "" })
        else { return parameters }
        try Self.checkRestriction(of: token, name: name)
        let id = parameters.datasetID.map(DatasetID.init)
        let recorded = try await peer.driver.read(.applied) { state in
            state.dataset(id, orNamed: name, owner: token?.owner)
                .flatMap { state.version(.latest, of: $0.id) }.flatMap(state.cidOptions(of:))
        }
        return try parameters.inheritingCIDOptions(recorded)
    }

    /// Completes a request for a version with a stored root, such as a rollback.
    ///
    /// - Parameter source: The version with this root that the request names.
    package func inheritingCIDOptions(
        _ pin: PinParameters, ofRoot root: CID, source: Claim?, by token: TokenRecord?,
        owner: String? = nil
    ) async throws -> PinParameters {
        guard !pin.name.isEmpty, pin.version.cidOptions == nil else { return pin }
        let options = try await options(for: pin, by: token, owner: owner)
        var completed = pin
        completed.version.cidOptions = try await peer.driver.read { state in
            let stored = state.root(root)?.root ?? root
            return state.attributeSource(ofPinning: stored, with: options, named: source)
                .flatMap(state.cidOptions(of:))
        }
        return completed
    }
}
