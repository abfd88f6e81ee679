import IngestAPI
import Multiformats
import Pinset
import UploadService

/// What a request to remove a peer or a disk accepts.
struct RemovalTerms {
    let acceptsLoss: Bool
    let acceptsWeaker: Bool

    init(_ query: [QueryItem]) {
        acceptsLoss = query.contains { $0.name == "accept-loss" && $0.value == "true" }
        acceptsWeaker = query.contains { $0.name == "accept-weaker" && $0.value == "true" }
    }

    /// Why holders whose files have been copied cannot be removed yet, as a predicate about them.
    ///
    /// - Parameter noun: The group of commands, `peers` or `disks`.
    func weakening(byRemoving holders: Set<PeerID>, noun: String, in state: PinsetState) -> String?
    {
        guard !acceptsLoss, !acceptsWeaker, state.isWeakened(byRemoving: holders) else {
            return nil
        }
        return "still protects data, which would survive fewer server or zone failures without it; "
            + "`ingest-cli health` shows whether a server needs space. Wait until it is drained, or "
            + "accept that with `ingest-cli \(noun) rm --accept-weaker` (accept-weaker=true)"
    }
}

extension DrainDocument {
    init(removing holders: Set<PeerID>, in state: PinsetState) {
        let outlook = state.outlook(removing: holders)
        self.init(
            before: outlook.map { ToleratedFailures($0.before, hasDisks: state.hasDisks) },
            after: outlook.map { ToleratedFailures($0.after, hasDisks: state.hasDisks) })
    }
}
