/// Decompresses Deflate64, which zlib lacks: RFC 1951 with a window of 64 KiB, two more distance codes,
/// and 16 extra bits for the last length code.
struct Deflate64Inflater {
    struct Invalid: Error {}

    /// A prefix code, indexed by its longest codes. Each entry has a symbol and a length in its low four
    /// bits, or is 0.
    private struct Code {
        private(set) var entries: [UInt16] = [0]

        init() {}

        init(lengths: ArraySlice<UInt8>) throws(Invalid) {
            let longest = Int(lengths.max() ?? 0)
            entries = Array(repeating: 0, count: 1 << longest)
            var next = 0
            for length in stride(from: 1, through: longest, by: 1) {
                next <<= 1
                for (symbol, own) in lengths.enumerated() where own == length {
                    guard next < 1 << length else { throw Invalid() }
                    let reversed = (0..<length).reduce(0) { $0 << 1 | next >> $1 & 1 }
                    for index in stride(from: reversed, to: entries.count, by: 1 << length) {
                        entries[index] = UInt16(symbol << 4 | length)
                    }
                    next += 1
                }
            }
        }
    }

    private enum Phase {
        case header, storedHeader, counts, symbol, ended
        case stored(count: Int)
        case lengthCode(index: Int, count: Int)
        case lengths
        case distance(length: Int)
        case copy(length: Int, distance: Int)
    }

    private static let windowByteCount = 1 << 16
    private static let lengthOrder = [
        16, 17, 18, 0, 8, 7, 9, 6, 10, 5, 11, 4, 12, 3, 13, 2, 14, 1, 15,
    ]
    private static let fixedLengths: [UInt8] = [(144, 8), (112, 9), (24, 7), (8, 8), (32, 5)]
        .flatMap { repeatElement($1, count: $0) }

    private var phase = Phase.header
    private var isLastBlock = false
    private var (bits, bitCount): (UInt64, Int) = (0, 0)
    /// While a block's header is read, the first one is the code for the lengths.
    private var (literals, distances) = (Code(), Code())
    private var lengths: [UInt8] = []
    private var (literalCount, distanceCount) = (0, 0)
    private var window = [UInt8](repeating: 0, count: windowByteCount)
    private var position = 0

    /// Decompresses until the output is full, the input is consumed or the stream ends.
    ///
    /// - Returns: The number of bytes written.
    mutating func inflate(
        _ input: inout UnsafeRawBufferPointer, into output: UnsafeMutableRawBufferPointer
    ) throws(Invalid) -> Int {
        var (consumed, written) = (0, 0)
        defer { _ = input.take(consumed) }
        while written < output.count {
            // No step needs more bits than this.
            while bitCount <= 56, consumed < input.count {
                bits |= UInt64(input[consumed]) << bitCount
                (bitCount, consumed) = (bitCount + 8, consumed + 1)
            }
            guard try step(into: output, at: &written) else { break }
        }
        return written
    }

    /// - Returns: False, without any change, if more input is needed or the stream has ended.
    private mutating func step(into output: UnsafeMutableRawBufferPointer, at written: inout Int)
        throws(Invalid) -> Bool
    {
        switch phase {
        case .symbol:
            guard let (symbol, used) = try peek(literals) else { return false }
            if symbol <= 256 {
                _ = take(used)
                if symbol < 256 {
                    emit(UInt8(symbol), into: output, at: &written)
                } else {
                    endBlock()
                }
                return true
            }
            guard symbol <= 285 else { throw Invalid() }
            let (base, extra) = symbol == 285 ? (0, 16) : Self.range(of: symbol - 257, step: 4)
            guard let value = take(extra, after: used) else { return false }
            phase = .distance(length: 3 + base + value)
        case .distance(let length):
            guard let (symbol, used) = try peek(distances) else { return false }
            let (base, extra) = Self.range(of: symbol, step: 2)
            guard let value = take(extra, after: used) else { return false }
            guard base + value < position else { throw Invalid() }
            phase = .copy(length: length, distance: 1 + base + value)
        case .copy(let length, let distance):
            let count = min(length, output.count - written)
            for _ in 0..<count {
                emit(
                    window[(position - distance) % Self.windowByteCount], into: output, at: &written
                )
            }
            phase = count == length ? .symbol : .copy(length: length - count, distance: distance)
        case .stored(count: 0): endBlock()
        case .stored(let count):
            guard let byte = take(8) else { return false }
            emit(UInt8(byte), into: output, at: &written)
            phase = .stored(count: count - 1)
        case .ended: return false
        default: return try readHeader()
        }
        return true
    }

    private mutating func readHeader() throws(Invalid) -> Bool {
        switch phase {
        case .header:
            guard let header = take(3) else { return false }
            isLastBlock = header & 1 == 1
            switch header >> 1 {
            case 0: phase = .storedHeader
            case 1: try beginSymbols(Self.fixedLengths, literalCount: 288)
            case 2: phase = .counts
            default: throw Invalid()
            }
        case .storedHeader:
            guard let counts = take(32, after: bitCount % 8) else { return false }
            guard counts & 0xFFFF == ~counts >> 16 & 0xFFFF else { throw Invalid() }
            phase = .stored(count: counts & 0xFFFF)
        case .counts:
            guard let counts = take(14) else { return false }
            (literalCount, distanceCount) = (257 + counts & 31, 1 + counts >> 5 & 31)
            lengths = Array(repeating: 0, count: Self.lengthOrder.count)
            phase = .lengthCode(index: 0, count: 4 + counts >> 10)
        case .lengthCode(let index, let count) where index < count:
            guard let length = take(3) else { return false }
            lengths[Self.lengthOrder[index]] = UInt8(length)
            phase = .lengthCode(index: index + 1, count: count)
        case .lengthCode:
            (literals, lengths, phase) = (try Code(lengths: lengths[...]), [], .lengths)
        default:
            guard let (symbol, used) = try peek(literals) else { return false }
            let (least, extra) = symbol < 16 ? (1, 0) : [(3, 2), (3, 3), (11, 7)][symbol - 16]
            guard let more = take(extra, after: used) else { return false }
            guard let length = symbol < 16 ? UInt8(symbol) : symbol == 16 ? lengths.last : 0,
                lengths.count + least + more <= literalCount + distanceCount
            else { throw Invalid() }
            lengths += repeatElement(length, count: least + more)
            if lengths.count == literalCount + distanceCount {
                try beginSymbols(lengths, literalCount: literalCount)
            }
        }
        return true
    }

    private mutating func beginSymbols(_ lengths: [UInt8], literalCount: Int) throws(Invalid) {
        literals = try Code(lengths: lengths[..<literalCount])
        distances = try Code(lengths: lengths[literalCount...])
        phase = .symbol
    }

    private mutating func endBlock() { phase = isLastBlock ? .ended : .header }

    /// The first value and the number of extra bits of a length or distance code, both counted from 0.
    ///
    /// - Parameter step: How many codes have each number of extra bits.
    private static func range(of code: Int, step: Int) -> (base: Int, extra: Int) {
        guard code >= step else { return (code, 0) }
        let extra = code / step - 1
        return ((step + code % step) << extra, extra)
    }

    private func peek(_ code: Code) throws(Invalid) -> (symbol: Int, bitCount: Int)? {
        let entry = Int(code.entries[Int(truncatingIfNeeded: bits) & (code.entries.count - 1)])
        if entry == 0, bitCount >= 15 { throw Invalid() }
        return entry == 0 || entry & 15 > bitCount ? nil : (entry >> 4, entry & 15)
    }

    private mutating func take(_ count: Int, after skipped: Int = 0) -> Int? {
        guard skipped + count <= bitCount else { return nil }
        let value = Int(bits >> skipped & (1 << count - 1))
        (bits, bitCount) = (bits >> (skipped + count), bitCount - skipped - count)
        return value
    }

    private mutating func emit(
        _ byte: UInt8, into output: UnsafeMutableRawBufferPointer, at written: inout Int
    ) {
        (output[written], window[position % Self.windowByteCount]) = (byte, byte)
        (written, position) = (written + 1, position + 1)
    }
}
