/// How much of some layers the surveyed disks can supply, in ascending order.
enum LayoutStrength: Comparable {
    /// A layer has no record.
    case unrecorded
    /// A layer has no readable file, as after its deletion.
    case unreadable
    /// Shards are lost, but the files in the others can be saved.
    case damaged
    /// The number of lost holders that makes a shard unreadable.
    case complete(holderCount: Int)

    var isComplete: Bool { self > .damaged }

    /// The same for all complete layouts.
    var readability: LayoutStrength { isComplete ? .complete(holderCount: 1) : self }
}
