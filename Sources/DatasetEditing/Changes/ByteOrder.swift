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
        var (low, high) = (startIndex, endIndex)
        while low < high {
            let middle = (low + high) / 2
            if key(self[middle]).precedes(bound) { low = middle + 1 } else { high = middle }
        }
        return self[low...]
    }
}
