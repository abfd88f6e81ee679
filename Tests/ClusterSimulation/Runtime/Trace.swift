import Pinset

/// What happened, as one number.
struct Trace: Equatable {
    private(set) var value: UInt64 = 0xcbf2_9ce4_8422_2325

    mutating func add(_ time: Int, _ label: StaticString) {
        label.withUTF8Buffer { for byte in $0 { add(UInt64(byte)) } }
        add(UInt64(time))
    }

    mutating func add(_ other: Trace) { add(other.value) }

    mutating func add(_ request: RequestID, at index: LogIndex, isRefused: Bool) {
        for word in [request.low, index.rawValue, isRefused ? 1 : 0] { add(word) }
    }

    /// FNV-1a over words (Fowler, Noll and Vo).
    private mutating func add(_ word: UInt64) { value = (value ^ word) &* 0x100_0000_01b3 }
}
