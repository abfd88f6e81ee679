/// Finds numbered records by the hash of a key that only the records store.
///
/// An entry takes about 10 bytes. A dictionary would repeat each key and leave up to 62 % of its
/// slots empty. The parts grow independently, because moving millions of entries at once would pause
/// all peers at the same command.
struct NumberIndex: Sendable {
    private var parts = [Part](repeating: Part(), count: 256)

    /// The first result of `match` for the numbers that may have been inserted with this hash.
    func first<Match>(hash: Int, _ match: (UInt32) -> Match?) -> Match? {
        parts[hash & 255].first(tag: Self.tag(of: hash), match)
    }

    mutating func insert(_ number: UInt32, hash: Int) {
        parts[hash & 255].insert(Self.tag(of: hash) << 32 | UInt64(number))
    }

    mutating func remove(_ number: UInt32, hash: Int) {
        parts[hash & 255].remove(Self.tag(of: hash) << 32 | UInt64(number))
    }

    /// Never 0, which marks an empty slot.
    private static func tag(of hash: Int) -> UInt64 { UInt64(truncatingIfNeeded: hash) >> 32 | 1 }
}

/// A hash table with linear probing. A slot has a tag in its upper half and a number in its lower.
private struct Part: Sendable {
    private var slots: [UInt64] = []
    private var count = 0

    init() {}

    func first<Match>(tag: UInt64, _ match: (UInt32) -> Match?) -> Match? {
        guard count > 0 else { return nil }
        var position = home(of: tag)
        while slots[position] != 0 {
            let slot = slots[position]
            if slot >> 32 == tag, let found = match(UInt32(truncatingIfNeeded: slot)) {
                return found
            }
            position = next(position)
        }
        return nil
    }

    mutating func insert(_ slot: UInt64) {
        count += 1
        if count * 10 > slots.count * 9 { resize() }
        place(slot)
    }

    mutating func remove(_ slot: UInt64) {
        guard count > 0 else { return }
        var gap = home(of: slot >> 32)
        while slots[gap] != slot {
            if slots[gap] == 0 { return }
            gap = next(gap)
        }
        // A later entry moves into the gap if a search for it would stop there.
        var position = next(gap)
        while slots[position] != 0 {
            let start = home(of: slots[position] >> 32)
            if distance(from: start, to: position) >= distance(from: gap, to: position) {
                slots[gap] = slots[position]
                gap = position
            }
            position = next(position)
        }
        slots[gap] = 0
        count -= 1
        if (count + 4) * 4 < slots.count { resize() }
    }

    private mutating func resize() {
        let former = slots
        slots = Array(repeating: 0, count: count * 4 / 3 + 4)
        for slot in former where slot != 0 { place(slot) }
    }

    private mutating func place(_ slot: UInt64) {
        var position = home(of: slot >> 32)
        while slots[position] != 0 { position = next(position) }
        slots[position] = slot
    }

    private func home(of tag: UInt64) -> Int { Int((tag * UInt64(slots.count)) >> 32) }

    private func next(_ position: Int) -> Int { position + 1 == slots.count ? 0 : position + 1 }

    private func distance(from start: Int, to end: Int) -> Int {
        end >= start ? end - start : end + slots.count - start
    }
}
