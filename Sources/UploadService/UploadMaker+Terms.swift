import IngestAPI
import PeerRuntime
import Pinset
import ShardPlanner

/// Streams and successors inherit the dataset, the policy and the admission of their group (RFC 0046).
extension UploadMaker {
    /// Refuses a new upload while there is no room for one, but lets one in progress continue.
    package func checkRoom(for opening: UploadOpening) async throws {
        let earlier = (opening.predecessor ?? opening.leader).flatMap { UploadID($0) }
        try await checkRoom(isInProgress: terms(of: earlier, for: opening.parameters()) != nil)
    }

    /// - Parameter earlier: The upload that the new one joins or continues.
    func admit(_ parameters: AddParameters, author: String?, after earlier: UploadID?) async throws
        -> (options: UploadOptions, token: TokenRecord?)
    {
        guard let terms = try await terms(of: earlier, for: parameters) else {
            return try await admit(parameters, author: author)
        }
        var bound = parameters
        bound.terms.dataset = parameters.datasetID ?? terms.request?.dataset?.rawValue
        let (own, token) = try await admit(bound, author: author)
        let options = try await peer.driver.read(.applied) {
            Self.inheriting(terms, in: own, requested: parameters, state: $0)
        }
        return (options, token)
    }

    /// The options of an open upload, unless the request has another destination or asks for new terms.
    private func terms(of id: UploadID?, for parameters: AddParameters) async throws
        -> UploadOptions?
    {
        guard let id, !parameters.terms.areNew else { return nil }
        return try await peer.driver.read(.applied) { state in
            guard let upload = state.upload(id), upload.isOpen else { return nil }
            if let requested = parameters.datasetID, let bound = upload.options.request?.dataset {
                return requested == bound.rawValue ? upload.options : nil
            }
            // A successor has the name that the dataset had by then.
            let names = (upload.predecessors + [id]).compactMap { state.upload($0)?.options.name }
            return names.contains(parameters.pin.name) ? upload.options : nil
        }
    }

    /// Replaces what came from this peer's defaults or from the dataset's current policy.
    private static func inheriting(
        _ terms: UploadOptions, in own: UploadOptions, requested: AddParameters, state: PinsetState
    ) -> UploadOptions {
        var options = own
        let pin = requested.pin
        let setsPolicy =
            pin.erasure != nil || pin.replication != ReplicationFactors() || pin.setsAllocations
        // A policy that the cluster can no longer satisfy would block the group permanently.
        let isPossible =
            terms.policy.userAllocations.allSatisfy { state.peer($0) != nil }
            && (try? state.checkHosts(for: terms.policy)) != nil
        if !setsPolicy, isPossible { options.policy = terms.policy }
        if own.request?.setsShardLimit == false {
            options.shardLimitByteCount = terms.shardLimitByteCount
        }
        if pin.compress == nil {
            options.compresses = terms.compresses
            options.request?.setsCompression = terms.request?.setsCompression ?? false
        }
        return options
    }
}
