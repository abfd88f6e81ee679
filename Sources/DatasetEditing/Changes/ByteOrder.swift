import Algorithms

extension UInt8 {
    static let slash = UInt8(ascii: "/")
}

extension [UInt8] {
    func precedes(_ other: [UInt8]) -> Bool {
        var index = 0
        let shared = Swift.min(count, other.count)
        while index < shared, self[index] == other[index] { index += 1 }
        return index < shared ? self[index] < other[index] : count < other.count
    }
}

extension RandomAccessCollection where Index == Int {
    /// The elements of a sorted array whose keys are not below `bound`.
    package func suffix(from bound: [UInt8], by key: (Element) -> [UInt8]) -> SubSequence {
        self[partitioningIndex { !key($0).precedes(bound) }...]
    }
}
