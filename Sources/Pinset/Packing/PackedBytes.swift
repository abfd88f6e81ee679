import Multiformats
import ShardPlanner

/// Writes the values of a packed record: numbers as varints, and holders as their numbers.
struct PackedWriter {
    private(set) var bytes: [UInt8] = []

    /// A negative number takes ten bytes.
    mutating func put(_ number: Int) {
        Varint.append(UInt64(truncatingIfNeeded: number), to: &bytes)
    }

    mutating func put(word: UInt64) {
        withUnsafeBytes(of: word.bigEndian) { bytes.append(contentsOf: $0) }
    }

    mutating func put(raw content: some Collection<UInt8>) { bytes.append(contentsOf: content) }

    mutating func put(counted content: some Collection<UInt8>) {
        put(content.count)
        put(raw: content)
    }

    mutating func put(_ ids: [PeerID], _ holders: inout HolderNumbers) {
        put(ids.count)
        for id in ids { put(holders.assign(id)) }
    }

    mutating func put(_ scheme: ErasureScheme?) {
        put(scheme?.dataCount ?? 0)
        if let scheme { put(scheme.parityCount) }
    }

    mutating func put(_ redundancy: Redundancy) {
        // The factors of a replica on every peer are -1.
        put(redundancy.storedFactors.minimum &+ 1)
        put(redundancy.storedFactors.maximum &+ 1)
        put(redundancy.scheme)
    }
}

/// Reads what `PackedWriter` has written. It must not outlive the bytes.
struct PackedReader {
    static let malformed = WireError.badValue(what: "a packed record")

    let bytes: UnsafeRawBufferPointer
    var position = 0

    var isAtEnd: Bool { position == bytes.count }

    static func read<Value>(
        _ bytes: [UInt8], from offset: Int = 0,
        _ body: (inout PackedReader) throws(WireError) -> Value
    ) throws(WireError) -> Value {
        try bytes.withUnsafeBufferPointer { (buffer) throws(WireError) in
            var reader = PackedReader(bytes: UnsafeRawBufferPointer(buffer), position: offset)
            return try body(&reader)
        }
    }

    /// For bytes that this process has written or validated.
    static func readValid<Value>(
        _ bytes: [UInt8], from offset: Int = 0,
        _ body: (inout PackedReader) throws(WireError) -> Value
    ) -> Value {
        do {
            return try read(bytes, from: offset, body)
        } catch {
            preconditionFailure("a packed record cannot be decoded: \(error)")
        }
    }

    mutating func number() throws(WireError) -> Int {
        if position < bytes.count {
            let first = bytes[position]
            if first < 0x80 {
                position += 1
                return Int(first)
            }
        }
        do {
            return Int(truncatingIfNeeded: try Varint.decode(bytes, at: &position))
        } catch {
            throw Self.malformed
        }
    }

    /// A number from 0 up to, but not including, `limit`.
    mutating func number(below limit: Int) throws(WireError) -> Int {
        let value = try number()
        guard value >= 0, value < limit else { throw Self.malformed }
        return value
    }

    /// A number from 0 up.
    mutating func count() throws(WireError) -> Int {
        let value = try number()
        guard value >= 0 else { throw Self.malformed }
        return value
    }

    mutating func word() throws(WireError) -> UInt64 {
        UInt64(bigEndian: try raw(8).loadUnaligned(as: UInt64.self))
    }

    mutating func raw(_ byteCount: Int) throws(WireError) -> UnsafeRawBufferPointer {
        guard byteCount <= bytes.count - position else { throw Self.malformed }
        defer { position += byteCount }
        return UnsafeRawBufferPointer(
            start: bytes.baseAddress?.advanced(by: position), count: byteCount)
    }

    mutating func counted() throws(WireError) -> UnsafeRawBufferPointer {
        let byteCount = try count()
        return try raw(byteCount)
    }

    mutating func holders(_ ids: [PeerID]) throws(WireError) -> [PeerID] {
        let length = try number(below: bytes.count)
        var found: [PeerID] = []
        if length > 0 { found.reserveCapacity(length) }
        while found.count < length { found.append(ids[try number(below: ids.count)]) }
        return found
    }

    mutating func scheme() throws(WireError) -> ErasureScheme? {
        let dataCount = try count()
        guard dataCount > 0 else { return nil }
        let parityCount = try count()
        do {
            return try ErasureScheme(dataCount: dataCount, parityCount: parityCount)
        } catch {
            throw Self.malformed
        }
    }

    mutating func redundancy() throws(WireError) -> Redundancy {
        Redundancy(storedFactors: (try number() &- 1, try number() &- 1), scheme: try scheme())
    }
}

extension CID {
    /// The CID of a list node, as those of shards and fragments are.
    init(shardDigest: UnsafeRawBufferPointer) {
        self.init(version: .v1, codec: .dagCBOR, hashFunction: .sha2_256, digest: shardDigest)
    }

    /// Whether `init(shardDigest:)` restores this CID from its digest.
    var isShardDigest: Bool {
        version == .v1 && codec == .dagCBOR && hashFunction == .sha2_256 && digestByteCount == 32
    }
}
