import IngestAPI
import Pinset
import ShardStorage

/// What the observer cannot read because it lacks libzstd.
struct CompressedData: Sendable {
    let failure: String
    private(set) var roots: [NamedRoot] = []
    private(set) var drafts: [String] = []
    /// Of the datasets that have those roots and drafts.
    private(set) var names: Set<String> = []

    /// `nil` if the library is available, or nothing needs it.
    init?(in state: PinsetState) {
        do {
            try BlockCodec.checkAvailable()
            return nil
        } catch {
            failure = "\(error)"
        }
        for root in state.allRoots where root.uploads.contains(where: state.hasCompressedShards) {
            let names = Set(state.claims(on: root.root).filter(\.isLive).map(\.options.name))
            roots += names.sorted().map { NamedRoot(cid: root.root.description, name: $0) }
        }
        let ids = state.allStacks.compactMap { id in
            state.hasCompressedShards(inLayout: id) ? state.holder(id)?.draft : nil
        }
        drafts = Set(ids.map(state.label(of:))).sorted()
        names = Set(roots.map(\.name) + ids.compactMap { state.dataset($0.dataset)?.name })
        guard !roots.isEmpty || !drafts.isEmpty else { return nil }
    }
}
