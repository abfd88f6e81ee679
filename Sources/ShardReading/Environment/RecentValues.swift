/// A cache that evicts its less recently used half when it is full.
struct RecentValues<Key: Hashable, Value> {
    private let capacity: Int
    private var newer: [Key: Value] = [:]
    private var older: [Key: Value] = [:]

    init(capacity: Int) {
        self.capacity = capacity
    }

    func contains(_ key: Key) -> Bool { newer[key] != nil || older[key] != nil }

    mutating func value(for key: Key) -> Value? {
        if let value = newer[key] { return value }
        guard let value = older.removeValue(forKey: key) else { return nil }
        insert(value, for: key)
        return value
    }

    mutating func removeAll() { (older, newer) = ([:], [:]) }

    mutating func insert(_ value: Value, for key: Key) {
        if newer.count >= capacity / 2 { (older, newer) = (newer, [:]) }
        newer[key] = value
    }
}

extension RecentValues: Sendable where Key: Sendable, Value: Sendable {}
