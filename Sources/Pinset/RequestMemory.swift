import Algorithms
import Multiformats

/// The last requests with their outcomes, so that a retry is answered instead of applied again.
///
/// Most are never read again, so they are packed into one array, with numbers for the holders.
struct RequestMemory: Sendable {
    struct Entry: Equatable, Sendable {
        var logIndex: LogIndex
        var requestID: RequestID
        /// The outcome in its lasting form.
        var outcome: [UInt8]
    }

    /// How CBOR begins a byte string of the length of a holder's ID.
    private static let idHead: [UInt8] = [0x58, 32]

    let limit: Int
    /// The log index of the newest request that is no longer remembered: a request whose proposer
    /// had not applied the log up to there may have been applied before.
    private(set) var forgottenThrough = LogIndex.beforeFirst
    private var bytes: [UInt8] = []
    /// Of the entries in log order; those before `first` are gone.
    private var offsets: [Int] = []
    private var first = 0
    /// Places in `offsets`, counted from the first entry ever. They wrap.
    private var places = NumberIndex()
    private var removedCount: UInt32 = 0
    private var holders = HolderNumbers()

    init(limit: Int) {
        self.limit = limit
    }

    /// Restores what `entries` and `forgottenThrough` gave.
    init(limit: Int, forgottenThrough: LogIndex, entries: [Entry], isHolder: (PeerID) -> Bool) {
        self.limit = limit
        self.forgottenThrough = forgottenThrough
        for entry in entries.sorted(by: { $0.logIndex < $1.logIndex }) {
            append(entry, isHolder: isHolder)
        }
    }

    /// In log order.
    var entries: some Collection<Entry> { (first..<offsets.count).lazy.map(entry(atPlace:)) }

    func outcome(of requestID: RequestID) -> Outcome? {
        let found = places.first(hash: requestID.hashValue) { number -> Entry? in
            let entry = entry(atPlace: Int(number &- removedCount))
            return entry.requestID == requestID ? entry : nil
        }
        guard let found else { return nil }
        do {
            return try Outcome(wire: Wire.decode(found.outcome))
        } catch {
            preconditionFailure("an outcome was remembered that cannot be read: \(error)")
        }
    }

    func entry(at logIndex: LogIndex) -> Entry? {
        guard first < offsets.count, logIndex >= self.logIndex(atOffset: offsets[first]) else {
            return nil
        }
        let place = offsets.partitioningIndex { self.logIndex(atOffset: $0) >= logIndex }
        guard place < offsets.count else { return nil }
        let entry = entry(atPlace: place)
        return entry.logIndex == logIndex ? entry : nil
    }

    /// - Parameter isHolder: Selects the IDs that are worth a number.
    /// - Returns: The log index of the request that was forgotten to make room.
    mutating func remember(
        _ outcome: Outcome, of requestID: RequestID, at logIndex: LogIndex,
        isHolder: (PeerID) -> Bool
    ) -> LogIndex? {
        append(
            Entry(logIndex: logIndex, requestID: requestID, outcome: outcome.wire.encoded),
            isHolder: isHolder)
        guard offsets.count - first > limit else { return nil }
        let oldest = entry(atPlace: first)
        places.remove(number(ofPlace: first), hash: oldest.requestID.hashValue)
        forgottenThrough = oldest.logIndex
        first += 1
        if first > limit / 4 {
            let start = offsets[first]
            bytes.removeFirst(start)
            offsets = offsets[first...].map { $0 - start }
            removedCount = number(ofPlace: first)
            first = 0
        }
        return oldest.logIndex
    }

    private func number(ofPlace place: Int) -> UInt32 {
        removedCount &+ UInt32(truncatingIfNeeded: place)
    }

    /// Writes the outcome as runs of bytes. Each is followed by a holder's number plus 1, or by 0.
    private mutating func append(_ entry: Entry, isHolder: (PeerID) -> Bool) {
        var writer = PackedWriter()
        writer.put(Int(truncatingIfNeeded: entry.logIndex.rawValue))
        writer.put(Int(truncatingIfNeeded: entry.requestID.proposerIndex.rawValue))
        writer.put(word: entry.requestID.high)
        writer.put(word: entry.requestID.low)
        let outcome = entry.outcome
        var (start, position) = (0, 0)
        while position + 34 <= outcome.count {
            guard outcome[position] == Self.idHead[0], outcome[position + 1] == Self.idHead[1],
                // Every key of this length is valid.
                let id = try? PeerID(publicKey: Array(outcome[position + 2..<position + 34])),
                isHolder(id)
            else {
                position += 1
                continue
            }
            writer.put(counted: outcome[start..<position])
            writer.put(holders.assign(id) + 1)
            position += 34
            start = position
        }
        writer.put(counted: outcome[start...])
        writer.put(0)
        places.insert(number(ofPlace: offsets.count), hash: entry.requestID.hashValue)
        offsets.append(bytes.count)
        bytes += writer.bytes
    }

    private func logIndex(atOffset offset: Int) -> LogIndex {
        PackedReader.readValid(bytes, from: offset) { (reader) throws(WireError) in
            try reader.logIndex()
        }
    }

    private func entry(atPlace place: Int) -> Entry {
        PackedReader.readValid(bytes, from: offsets[place]) { (reader) throws(WireError) in
            let logIndex = try reader.logIndex()
            let requestID = RequestID(
                proposerIndex: try reader.logIndex(), high: try reader.word(),
                low: try reader.word())
            var outcome: [UInt8] = []
            while true {
                outcome.append(contentsOf: try reader.counted())
                let holder = try reader.count()
                if holder == 0 { break }
                outcome += Self.idHead + holders.ids[holder - 1].publicKey
            }
            return Entry(logIndex: logIndex, requestID: requestID, outcome: outcome)
        }
    }
}

extension PackedReader {
    fileprivate mutating func logIndex() throws(WireError) -> LogIndex {
        LogIndex(rawValue: UInt64(truncatingIfNeeded: try number()))
    }
}
