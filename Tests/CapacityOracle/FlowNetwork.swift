/// A flow network, solved with shortest augmenting paths (Edmonds and Karp 1972).
struct FlowNetwork {
    private var residual: [String: [String: Int]] = [:]

    mutating func connect(_ from: String, _ to: String, capacity: Int) {
        residual[from, default: [:]][to] = capacity
    }

    mutating func maximumFlow(from source: String, to sink: String) -> Int {
        var total = 0
        while let path = shortestPath(from: source, to: sink) {
            let edges = zip(path, path.dropFirst())
            let flow = edges.map { residual[$0]?[$1] ?? 0 }.min() ?? 0
            for (from, to) in edges {
                residual[from]?[to]? -= flow
                residual[to, default: [:]][from, default: 0] += flow
            }
            total += flow
        }
        return total
    }

    private func shortestPath(from source: String, to sink: String) -> [String]? {
        var previous = [source: source]
        var queue = [source][...]
        while previous[sink] == nil, let node = queue.popFirst() {
            for (next, capacity) in residual[node] ?? [:]
            where capacity > 0 && previous[next] == nil {
                previous[next] = node
                queue.append(next)
            }
        }
        guard previous[sink] != nil else { return nil }
        return Array(sequence(first: sink) { $0 == source ? nil : previous[$0] }).reversed()
    }
}
