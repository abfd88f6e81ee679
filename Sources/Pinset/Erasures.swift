/// The recent drops that a user requested with an immediate deletion (`--now`).
///
/// During a recovery, a peer deletes only their files. This is not saved and no command depends on
/// it: a drop that it has forgotten waits for the end of the recovery.
struct Erasures: Sendable {
    private static let rangeLimit = 1024

    private var generations: [Range<Int>] = []
    /// Whether `releaseShards` continues such a deletion.
    private var isUnfinished = false

    func contains(_ generation: Int) -> Bool { generations.contains { $0.contains(generation) } }

    /// - Parameters:
    ///   - dropped: The generations of the command's drops.
    ///   - isComplete: False if the command may have left shards for `releaseShards`.
    mutating func note(_ command: Command, dropped: Range<Int>, isComplete: Bool) {
        if case .catalog(.requiring(_, let inner)) = command {
            return note(.catalog(inner), dropped: dropped, isComplete: isComplete)
        }
        let isErasure =
            switch command {
            case .unpin, .catalog(.removeClaims(_, nil, _)), .catalog(.removeDataset(_, nil)): true
            case .releaseShards: isUnfinished
            default: false
            }
        if !isComplete { isUnfinished = isErasure }
        guard isErasure, !dropped.isEmpty else { return }
        if generations.count == Self.rangeLimit { generations.removeFirst() }
        generations.append(dropped)
    }
}

extension PinsetState {
    /// Whether a user's immediate deletion is known to have caused the drop with this generation.
    package func isErasure(_ generation: Int) -> Bool { erasures.contains(generation) }
}
