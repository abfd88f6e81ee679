/// A cache that evicts its less recently used half when it is full.
package struct RecentValues<Key: Hashable, Value> {
    private let capacity: Int
    private var newer: [Key: (value: Value, cost: Int)] = [:]
    private var older: [Key: (value: Value, cost: Int)] = [:]
    private var newerCost = 0

    /// - Parameter capacity: The total cost of the values; each half can exceed it by one value.
    package init(capacity: Int) {
        self.capacity = capacity
    }

    package func contains(_ key: Key) -> Bool { newer[key] != nil || older[key] != nil }

    package mutating func value(for key: Key) -> Value? {
        if let found = newer[key] { return found.value }
        guard let found = older.removeValue(forKey: key) else { return nil }
        insert(found.value, for: key, cost: found.cost)
        return found.value
    }

    package mutating func removeAll() { (older, newer, newerCost) = ([:], [:], 0) }

    package mutating func insert(_ value: Value, for key: Key, cost: Int = 1) {
        if newerCost >= capacity / 2 { (older, newer, newerCost) = (newer, [:], 0) }
        newerCost += cost - (newer.updateValue((value, cost), forKey: key)?.cost ?? 0)
    }
}

extension RecentValues: Sendable where Key: Sendable, Value: Sendable {}
