import Multiformats

/// The replicas and fragments of a shard as the state lists them. What could not be read from
/// these files is not worth another attempt while the value stays the same.
package struct ShardHoldings: Hashable, Sendable {
    private struct File: Hashable {
        let holder: PeerID
        let generation: Int
        let isGood: Bool
        let isOnline: Bool
    }

    private let files: Set<File>

    package init(of shard: ShardRecord, in state: PinsetState) {
        files = Set(
            state.files(of: shard).flatMap(\.copies).map {
                File(
                    holder: $0.peer, generation: $0.generation, isGood: $0.isGood,
                    isOnline: state.peer($0.peer)?.isUp == true)
            })
    }
}

extension PinsetState {
    /// Whether a shard has enough files for a repair, if their damage is in different places.
    package func hasEnoughFiles(toRestore shard: ShardRecord) -> Bool {
        !shard.copies.isEmpty
            || shard.codings.contains { coding in
                fragments(of: coding).count { !$0.copies.isEmpty } >= coding.scheme.dataCount
            }
    }
}
