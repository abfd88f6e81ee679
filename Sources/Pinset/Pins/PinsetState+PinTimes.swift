import Multiformats

/// When a root was pinned, distinct for every pinned root.
package struct PinTime: Comparable, Sendable {
    package let time: LogTime
    /// The root's rank by CID among the roots of the same millisecond.
    package let ordinal: Int

    package init(time: LogTime, ordinal: Int) {
        self.time = time
        self.ordinal = ordinal
    }

    package static func < (left: Self, right: Self) -> Bool {
        (left.time, left.ordinal) < (right.time, right.ordinal)
    }
}

/// Sorts the root with the latest `PinTime` first.
struct PinTimeKey: Comparable, Sendable {
    let time: LogTime
    let root: CID

    init(_ pin: RootRecord) {
        time = pin.pinnedAt
        root = pin.root
    }

    static func < (left: Self, right: Self) -> Bool {
        (left.time, left.root) > (right.time, right.root)
    }
}

extension PinsetState {
    package func pinTime(of root: RootRecord) -> PinTime { pinTime(of: PinTimeKey(root)) }

    /// The newest roots between two exclusive bounds, and the number of all roots between them.
    ///
    /// - Parameter token: Selects the roots that this token ID owns.
    package func roots(
        pinnedAfter after: PinTime?, before: PinTime?, token: String?, limit: Int
    ) -> (newest: [RootRecord], count: Int) {
        let keys = token.map { rootIndex.byOwnerAndTime[$0] ?? SortedSet() } ?? rootIndex.byTime
        let start = keys.elements { key in before.map { pinTime(of: key) >= $0 } ?? false }
        let end = keys.elements { key in after.map { pinTime(of: key) > $0 } ?? true }
        let count = keys.distance(from: start, to: end)
        return (start.prefix(min(limit, count)).compactMap { roots[$0.root] }, count)
    }

    private func pinTime(of key: PinTimeKey) -> PinTime {
        let keys = rootIndex.byTime
        let ordinal = keys.distance(
            from: keys.elements(after: key), to: keys.elements { $0.time >= key.time })
        return PinTime(time: key.time, ordinal: ordinal)
    }
}
