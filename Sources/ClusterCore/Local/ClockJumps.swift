import Pinset

/// The jumps of a wall clock that are not trusted yet, found by comparing it with the monotonic
/// clock. Downtime counts as a forward jump, because a start with a fast clock looks the same.
///
/// All figures are in milliseconds.
struct ClockJumps: Codable, Equatable {
    struct Jump: Codable, Equatable {
        /// Negative for a backward jump.
        var size: Int64
        /// The running time since the jump.
        var age: Int64 = 0
        /// The applied log index at the jump.
        var index: UInt64
    }

    /// The minimum time for which a forward jump postpones deletions.
    static let forwardProbation: Int64 = 86_400_000
    /// How long a backward jump postpones a reset of the cluster time, and a jump is reported.
    static let backwardProbation: Int64 = 3_600_000
    private static let tolerance = Int64(ClockEstimate.tolerance)
    private static let countLimit = 64

    private var wall: Int64
    /// Oldest first.
    private var forward: [Jump] = []
    private var backward: Jump?
    /// The last jump that downtime does not explain, unless it has been undone.
    private(set) var recent: Jump?

    init(at time: LogTime) { wall = Int64(clamping: time.millisecondsSinceEpoch) }

    /// How far the earliest possible time is behind the wall clock.
    var lag: Int64 { forward.reduce(0) { $0 + $1.size } }

    /// The bounds at the last reading.
    var estimate: ClockEstimate {
        ClockEstimate(
            earliest: LogTime(millisecondsSinceEpoch: UInt64(clamping: wall - lag)),
            latest: LogTime(millisecondsSinceEpoch: UInt64(clamping: wall - (backward?.size ?? 0))))
    }

    /// - Parameter elapsed: The monotonic time since the last reading; `nil` after a restart.
    mutating func observe(_ time: LogTime, after elapsed: Int64?, at index: LogIndex) {
        let reading = Int64(clamping: time.millisecondsSinceEpoch)
        let jump = Jump(size: reading - wall - (elapsed ?? 0), index: index.rawValue)
        wall = reading
        age(by: elapsed ?? 0)
        guard abs(jump.size) > Self.tolerance else { return }
        if let last = recent, (last.size > 0) != (jump.size > 0),
            abs(jump.size) >= abs(last.size) - Self.tolerance
        {
            recent = nil
        } else if elapsed != nil || jump.size < 0 {
            recent = jump
        }
        if jump.size > 0 { addForward(jump) } else { addBackward(jump) }
    }

    /// Distrusts at least `inherited` milliseconds, as one jump at `index`.
    mutating func inherit(lag inherited: Int64, at index: LogIndex) {
        let size = max(lag, inherited)
        if size > Self.tolerance { forward = [Jump(size: size, index: index.rawValue)] }
    }

    /// Trusts the forward jumps whose probation is over.
    ///
    /// - Parameter hasUndoWindow: Whether a removal up to a log index can still be undone.
    mutating func endProbations(unless hasUndoWindow: (LogIndex) -> Bool) {
        while let first = forward.first, first.age >= Self.forwardProbation,
            !hasUndoWindow(LogIndex(rawValue: first.index))
        {
            forward.removeFirst()
        }
    }

    private mutating func age(by elapsed: Int64) {
        for index in forward.indices { forward[index].age += elapsed }
        backward?.age += elapsed
        recent?.age += elapsed
        if let age = backward?.age, age >= Self.backwardProbation { backward = nil }
        if let age = recent?.age, age >= Self.backwardProbation { recent = nil }
    }

    /// Counts in full even if it undoes a backward jump: deadlines may have been set in between.
    private mutating func addForward(_ jump: Jump) {
        backward?.size += jump.size
        if let size = backward?.size, size >= -Self.tolerance { backward = nil }
        var merged = jump
        if forward.count == Self.countLimit { merged.size += forward.removeLast().size }
        forward.append(merged)
    }

    /// Undoes forward jumps first, since these were not trusted anyway.
    private mutating func addBackward(_ jump: Jump) {
        var rest = jump
        while rest.size < -Self.tolerance, var last = forward.popLast() {
            last.size += rest.size
            rest.size = min(0, last.size)
            if last.size > Self.tolerance { forward.append(last) }
        }
        guard rest.size < -Self.tolerance else { return }
        rest.size += backward?.size ?? 0
        backward = rest
    }
}
