/// Events by time, and by the order in which they were added.
struct EventQueue {
    struct Event {
        let time: Int
        let number: Int
        let label: StaticString
        let body: () -> Void
    }

    /// A binary heap, the next event first.
    private var heap: [Event] = []
    private var count = 0

    mutating func add(at time: Int, _ label: StaticString, _ body: @escaping () -> Void) {
        count += 1
        heap.append(Event(time: time, number: count, label: label, body: body))
        var child = heap.count - 1
        while child > 0, isBefore(child, (child - 1) / 2) {
            heap.swapAt(child, (child - 1) / 2)
            child = (child - 1) / 2
        }
    }

    mutating func next() -> Event? {
        guard let first = heap.first else { return nil }
        let last = heap.removeLast()
        if heap.isEmpty { return first }
        heap[0] = last
        var parent = 0
        while true {
            var least = parent
            for child in [2 * parent + 1, 2 * parent + 2]
            where child < heap.count && isBefore(child, least) { least = child }
            if least == parent { return first }
            heap.swapAt(parent, least)
            parent = least
        }
    }

    mutating func removeAll() { heap = [] }

    private func isBefore(_ one: Int, _ other: Int) -> Bool {
        (heap[one].time, heap[one].number) < (heap[other].time, heap[other].number)
    }
}
