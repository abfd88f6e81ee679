import Multiformats

/// Decides where the versions of one dataset go at the destination, oldest first.
///
/// A version there cannot move. One that is out of order is therefore added again, which needs no
/// transfer. Only a step that succeeds is recorded, so a failure displaces no later version.
struct MirrorPlan {
    /// The destination's dataset. Its versions have numbers and are ascending.
    struct Destination {
        var live: [MirroredPin] = []
        var removed: [MirroredPin] = []
        var lastNumber = 0
        /// Lower numbers that no version has had.
        var skipped: [ClosedRange<Int>] = []
        /// False before cluster version 3, where the numbers are positions and a root has only one.
        var isNumbered = true
    }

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

    private(set) var entries: [Entry] = []
    private var destination: Destination
    private let source: [CID: [MirroredPin]]
    private let live: [CID: [MirroredPin]]
    private let removed: [CID: [MirroredPin]]
    /// The destination's number of the last version that is in place.
    private var floor = 0

    /// - Parameters:
    ///   - versions: All versions at the source, oldest first.
    ///   - selected: Positions in `versions`.
    init(_ versions: [MirroredPin], selected: Set<Int>, at destination: Destination) {
        self.destination = destination
        source = Dictionary(grouping: versions, by: \.root.asV1)
        live = Dictionary(grouping: destination.live, by: \.root.asV1)
        removed = Dictionary(grouping: destination.removed, by: \.root.asV1)
        guard let first = selected.min() else { return }
        for pin in versions[..<first] { floor = copy(of: pin, among: live)?.number ?? floor }
        for (index, pin) in versions.enumerated().dropFirst(first) {
            let isSelected = selected.contains(index)
            guard
                isSelected || live[pin.root.asV1]?.contains(where: { isCopy($0, of: pin) }) == true
            else { continue }
            entries.append(
                Entry(pin: pin, isSelected: isSelected, isNewest: index == versions.count - 1))
        }
        if !destination.isNumbered {
            let last = Dictionary(entries.enumerated().map { ($1.pin.root.asV1, $0) }) { $1 }
            entries = entries.enumerated().filter { last[$1.pin.root.asV1] == $0 }.map(\.element)
        }
        keepNewestOfDestination()
    }

    var nextNumber: Int { destination.lastNumber + 1 }

    func step(for entry: Entry) -> Step {
        let pin = entry.pin
        let newest = destination.live.last
        let least = entry.isNewest ? max(floor, (newest?.number ?? 0) - 1) : floor
        if let copy = copy(of: pin, among: live, above: least) { return .keep(copy) }
        if let copy = copy(of: pin, among: removed, above: least) { return .restore(copy) }
        if destination.isNumbered, let number = pin.version.number, number > least,
            number > destination.lastNumber
                || destination.skipped.contains(where: { $0.contains(number) })
        {
            return .add(number: number)
        }
        return .add(number: nextNumber)
    }

    /// Records that a step has succeeded.
    mutating func complete(_ step: Step, for entry: Entry) {
        floor = step.number
        if case .keep = step { return }
        var copy = entry.pin
        copy.version.number = floor
        if floor > destination.live.last?.number ?? 0 { destination.live.append(copy) }
        destination.lastNumber = max(destination.lastNumber, floor)
    }

    /// Whether a version at the destination stands for one at the source.
    func isCopy(_ copy: MirroredPin, of pin: MirroredPin) -> Bool {
        guard copy.root.asV1 == pin.root.asV1 else { return false }
        guard destination.isNumbered, let number = pin.version.number else { return true }
        let time = copy.version.createdAt
        if time == pin.version.createdAt { return true }
        // An earlier release, or a destination with a slower clock, has recorded another time.
        return number <= destination.lastNumber && copy.version.message == pin.version.message
            && source[pin.root.asV1]?.contains { $0.version.createdAt == time } != true
    }

    private func copy(
        of pin: MirroredPin, among pins: [CID: [MirroredPin]], above least: Int? = nil
    )
        -> MirroredPin?
    {
        pins[pin.root.asV1]?.first { $0.number > least ?? floor && isCopy($0, of: pin) }
    }

    /// Old versions must not displace a later one that the source no longer has.
    private mutating func keepNewestOfDestination() {
        guard let last = entries.last, !last.isNewest, var newest = destination.live.last,
            source[newest.root.asV1]?.contains(where: { isCopy(newest, of: $0) }) != true,
            let time = newest.version.createdAt, last.pin.version.createdAt ?? time <= time
        else { return }
        newest.version.number = nil
        // The source has no options for this root, and the add must not make it permanent.
        newest.options = newest.options ?? MirroredPin.Options(expiry: newest.listedExpiry)
        entries.append(Entry(pin: newest, isSelected: false, isNewest: true))
    }
}

extension MirroredPin {
    /// Of a version at the destination.
    var number: Int { version.number ?? 0 }
}
