import Multiformats

/// Decides where the versions of one dataset go at the destination, oldest first.
///
/// A version there cannot move. One that is out of order is therefore added again, which needs no
/// transfer. Only a step that succeeds is recorded, so a failure displaces no later version.
struct MirrorPlan {
    struct Entry {
        let pin: MirroredPin
        /// The others are at the destination already, and only have to stay in order.
        let isSelected: Bool
        /// The name must refer to this version afterwards.
        let isNewest: Bool
    }

    enum Step {
        case keep(MirroredPin)
        case restore(MirroredPin)
        case add(number: Int)

        var number: Int {
            switch self {
            case .keep(let pin), .restore(let pin): pin.number
            case .add(let number): number
            }
        }
    }

    let comparison: MirrorComparison
    private(set) var entries: [Entry] = []
    private var destination: MirrorHistory
    private let live: [CID: [MirroredPin]]
    private let removed: [CID: [MirroredPin]]
    /// The destination's number of the last version that is in place.
    private var floor = 0
    /// Whether a step has changed the destination's newest version.
    private var hasDisplacedNewest = false

    /// - Parameter selected: Positions among the live versions of the source.
    init(_ source: MirrorHistory, selected: Set<Int>, at destination: MirrorHistory) {
        self.destination = destination
        comparison = MirrorComparison(source: source, destination: destination)
        live = Dictionary(grouping: destination.live, by: \.root.asV1)
        removed = Dictionary(grouping: destination.removed, by: \.root.asV1)
        guard let first = selected.min() else { return }
        let (versions, isAhead) = (source.live, comparison.isDestinationAhead)
        for pin in versions[..<first] { floor = copy(of: pin, among: live)?.number ?? floor }
        for (index, pin) in versions.enumerated().dropFirst(first) {
            let isSelected = selected.contains(index)
            guard isSelected || copy(of: pin, among: live, above: 0) != nil else { continue }
            let isNewest = index == versions.count - 1 && !isAhead
            entries.append(Entry(pin: pin, isSelected: isSelected, isNewest: isNewest))
        }
        keepNewestOfDestination(isAhead: isAhead)
    }

    var nextNumber: Int { destination.lastNumber + 1 }

    func step(for entry: Entry) -> Step {
        let pin = entry.pin
        let newest = destination.live.last
        let least = entry.isNewest ? (newest?.number ?? 1) - 1 : floor
        // The order alone is no reason to add: mirrors in both directions would never agree on it.
        let mayBeOutOfOrder = !hasDisplacedNewest && !entry.isNewest
        for bound in mayBeOutOfOrder ? [least, 0] : [least] {
            if let copy = copy(of: pin, among: live, above: bound) { return .keep(copy) }
            if let copy = copy(of: pin, among: removed, above: bound) { return .restore(copy) }
        }
        if let number = pin.version.number, number > least, destination.isUnused(number) {
            return .add(number: number)
        }
        return .add(number: nextNumber)
    }

    /// The version that was the destination's newest, if this step is the first to go above it.
    func displacedVersion(by step: Step) -> MirroredPin? {
        guard !hasDisplacedNewest, let newest = destination.live.last, step.number > newest.number
        else { return nil }
        return newest
    }

    /// Records that a step has succeeded.
    mutating func complete(_ step: Step, for entry: Entry) {
        floor = max(floor, step.number)
        if case .keep = step { return }
        var copy = entry.pin
        copy.version.number = step.number
        if step.number > destination.live.last?.number ?? 0 {
            destination.live.append(copy)
            hasDisplacedNewest = true
        }
        destination.lastNumber = max(destination.lastNumber, step.number)
    }

    private func copy(
        of pin: MirroredPin, among pins: [CID: [MirroredPin]], above least: Int? = nil
    )
        -> MirroredPin?
    {
        pins[pin.root.asV1]?.first { $0.number > least ?? floor && comparison.isCopy($0, of: pin) }
    }

    /// Old versions must not displace a later one that the source does not have as its newest.
    private mutating func keepNewestOfDestination(isAhead: Bool) {
        guard let last = entries.last, !last.isNewest, var newest = destination.live.last else {
            return
        }
        let isLater = last.pin.version.createdAt ?? .zero <= newest.version.createdAt ?? .zero
        guard isAhead || isLater && comparison.origin(of: newest) != .shared else { return }
        newest.version.number = nil
        entries.append(Entry(pin: newest, isSelected: false, isNewest: true))
    }
}

extension MirroredPin {
    /// 0 for a plain pin.
    var number: Int { version.number ?? 0 }
}
