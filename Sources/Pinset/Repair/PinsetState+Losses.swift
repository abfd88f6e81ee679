import Multiformats

/// Reports the files that a holder has lost.
extension PinsetState {
    /// The most files in one command, which then has about 50 KiB.
    package static let lossBatchCount = 1024

    /// The commands that mark files as corrupt: one for each file before cluster version 4.
    ///
    /// - Parameter generations: The generation of each file, by shard.
    package func commands(markingDamaged generations: [CID: Int], on holder: PeerID) -> [Command] {
        let files = generations.sorted { $0.key < $1.key }
        guard files.count > 1 else {
            return files.map { .markDamaged(holder, shard: $0.key, generation: $0.value) }
        }
        return stride(from: 0, to: files.count, by: Self.lossBatchCount).map { start in
            let batch = files[start...].prefix(Self.lossBatchCount)
            return .disk(
                .markDamaged(holder, batch.map { HeldFile(shard: $0.key, generation: $0.value) }))
        }
    }
}

/// One file on a holder.
package struct HeldFile: Equatable, Sendable {
    package let shard: CID
    package let generation: Int
}
