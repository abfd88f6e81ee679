import Multiformats
import ShardPlanner

/// The records of a shard and of its fragments in one allocation, without their uses.
///
/// From cluster version 4 these bytes are also the shard's row; RFC 0032 gives the format.
struct PackedShard: Sendable {
    let bytes: [UInt8]

    /// The bytes of a row must pass `validate` before anything else reads them.
    init(bytes: [UInt8]) {
        self.bytes = bytes
    }

    /// - Parameter files: A shard, then the fragments of each of its codings by number.
    init(_ files: [ShardRecord], holders: inout HolderNumbers) {
        var decisions: [StoredDecision] = []
        let positions = files.map { file -> Int in
            if let known = decisions.firstIndex(of: file.storedDecision) { return known }
            decisions.append(file.storedDecision)
            return decisions.count - 1
        }
        var writer = PackedWriter()
        writer.put(files[0], after: nil, decision: positions[0], &holders)
        writer.put(decisions.count)
        for stored in decisions { writer.put(counted: stored.decision.pack(&holders)) }
        for index in files.indices.dropFirst() {
            let file = files[index]
            if let position = file.fragmentOf, position.number == 0 { writer.put(position.scheme) }
            writer.put(file, after: files[index - 1], decision: positions[index], &holders)
        }
        // The copy has no spare capacity.
        bytes = writer.bytes.withUnsafeBytes { [UInt8]($0) }
    }

    var description: ShardDescription {
        walk { (cursor) throws(WireError) in try cursor.description() }
    }

    /// The shard's CID, then those of its fragments.
    var cids: [CID] {
        walk { (cursor) throws(WireError) in
            var cids: [CID] = []
            repeat { cids.append(try cursor.cid()) } while try cursor.advance()
            return cids
        }
    }

    /// Equal for shards whose fragments have the same code, redundancy and holders. `nil` unless the
    /// shard has no replica, one coding, and one intact file of generation 0 for each fragment.
    var signature: [Int]? {
        walk { (cursor) throws(WireError) -> [Int]? in
            let redundancy = cursor.redundancy
            guard let scheme = redundancy.scheme, cursor.copyCount == 0 else { return nil }
            var signature: [Int] = []
            signature.reserveCapacity(scheme.fragmentCount + 4)
            while try cursor.advance() {
                guard cursor.code?.scheme == scheme, let holder = cursor.onlyHolder else {
                    return nil
                }
                signature.append(holder)
            }
            signature.sort()
            signature.append(scheme.dataCount)
            signature.append(redundancy.storedFactors.minimum)
            signature.append(Int(cursor.code?.format.rawValue ?? 0))
            return signature.count == scheme.fragmentCount + 3 ? signature : nil
        }
    }

    /// The record of the shard or of one of its fragments.
    func record(_ cid: CID, holders: [PeerID]) -> ShardRecord? {
        walk { (cursor) throws(WireError) -> ShardRecord? in
            let shard = try cursor.cid()
            if shard == cid {
                var record = try cursor.record(of: shard, in: bytes, holders: holders)
                record.codings = try cursor.remainingCodings()
                return record
            }
            while try cursor.advance() {
                guard try cursor.cid() == cid else { continue }
                return try cursor.record(of: shard, in: bytes, holders: holders)
            }
            return nil
        }
    }

    /// The records of all codings, or of one, in order.
    func fragments(of code: FragmentCode? = nil, holders: [PeerID]) -> [ShardRecord] {
        walk { (cursor) throws(WireError) in
            let shard = try cursor.cid()
            var records: [ShardRecord] = []
            records.reserveCapacity(code?.scheme.fragmentCount ?? 0)
            while try cursor.advance() {
                guard code == nil || cursor.code == code else { continue }
                records.append(try cursor.record(of: shard, in: bytes, holders: holders))
            }
            return records
        }
    }

    /// Passes the CID of each replica or fragment on a holder to `body`.
    func forEachFile(on holder: Int, _ body: (CID) -> Void) {
        walk { (cursor) throws(WireError) in
            repeat {
                if try cursor.isHeld(by: holder) { body(try cursor.cid()) }
            } while try cursor.advance()
        }
    }

    /// Checks everything that the other methods rely on.
    ///
    /// - Returns: `cids`.
    func validate(holders: [PeerID]) throws(WireError) -> [CID] {
        try PackedReader.read(bytes) { (reader) throws(WireError) in
            var cursor = try FileCursor(reader, holderCount: holders.count)
            let decisionCount = try cursor.validateDecisions(holders: holders)
            var cids: [CID] = []
            repeat {
                guard cursor.decision < decisionCount else { throw PackedReader.malformed }
                do { try cursor.redundancy.validate() } catch { throw PackedReader.malformed }
                cids.append(try cursor.cid())
            } while try cursor.advance()
            return cids
        }
    }

    private func walk<Value>(_ body: (inout FileCursor) throws(WireError) -> Value) -> Value {
        PackedReader.readValid(bytes) { (reader) throws(WireError) in
            var cursor = try FileCursor(reader, holderCount: .max)
            return try body(&cursor)
        }
    }
}

/// The bits of the first number of a file. Each marks a departure from an ordinary fragment.
private enum FileFlag {
    /// The CID is not that of a DAG-CBOR block with a SHA-256 digest.
    static var otherCID: Int { 1 }
    /// The sizes or the redundancy are not those of the preceding file.
    static var ownSizes: Int { 2 }
    /// The decision is not the first one.
    static var ownDecision: Int { 4 }
    /// The copies are not one intact file of generation 0 and the described size.
    static var listsCopies: Int { 8 }
    /// The compressed size follows the other sizes.
    static var compressed: Int { 16 }
    /// The coding that begins with this fragment has format 2.
    static var xxh3Cells: Int { 32 }
    static var limit: Int { 64 }
}

extension PackedWriter {
    fileprivate mutating func put(
        _ file: ShardRecord, after previous: ShardRecord?, decision: Int,
        _ holders: inout HolderNumbers
    ) {
        let (shard, cid) = (file.description, file.description.cid)
        var inherited = previous?.description
        inherited?.cid = cid
        let isUsualCID = cid.isShardDigest
        let inherits = inherited == shard && previous?.redundancy == file.redundancy
        let hasOneCopy =
            file.copies.count == 1 && file.copies[0].isGood && file.copies[0].generation == 0
            && file.copies[0].fileByteCount == shard.fileByteCount
        var flags = 0
        if !isUsualCID { flags |= FileFlag.otherCID }
        if !inherits { flags |= FileFlag.ownSizes }
        if decision != 0 { flags |= FileFlag.ownDecision }
        if !hasOneCopy { flags |= FileFlag.listsCopies }
        if !inherits, shard.isCompressed { flags |= FileFlag.compressed }
        if let position = file.fragmentOf, position.number == 0, position.code.format == .xxh3Cells
        {
            flags |= FileFlag.xxh3Cells
        }
        put(flags)
        if isUsualCID { cid.withDigest { put(raw: $0) } } else { put(counted: cid.bytes) }
        if !inherits {
            for size in [
                shard.blockCount, shard.payloadByteCount, shard.fileByteCount, shard.depth,
            ] {
                put(size)
            }
            if let size = shard.compressedByteCount { put(size) }
            put(file.redundancy)
        }
        if decision != 0 { put(decision) }
        if hasOneCopy { return put(holders.assign(file.copies[0].peer)) }
        put(file.copies.count)
        for copy in file.copies {
            put(holders.assign(copy.peer))
            put(copy.generation)
            put(copy.fileByteCount &- shard.fileByteCount)
            put(copy.isGood ? 0 : 1)
            if let next = copy.replacementGeneration { put(next) }
        }
    }
}

/// Steps through the files of a `PackedShard` without allocating. It starts at the shard itself.
private struct FileCursor {
    private typealias Copy = (holder: Int, generation: Int, excessByteCount: Int, next: Int?)

    private var reader: PackedReader
    private let holderCount: Int
    private var decisionsOffset = 0

    /// `nil` at the shard itself.
    private(set) var code: FragmentCode?
    private var fragmentNumber = 0
    private var flags = 0
    private var cidBytes = UnsafeRawBufferPointer(start: nil, count: 0)
    private var sizes = (blocks: 0, payload: 0, file: 0, depth: 0)
    private var compressedByteCount: Int?
    private(set) var redundancy = Redundancy.replicas(min: 1, max: 1)
    private(set) var decision = 0
    /// Set unless the file lists its copies.
    private(set) var onlyHolder: Int?
    private(set) var copyCount = 0
    private var copiesOffset = 0

    init(_ reader: PackedReader, holderCount: Int) throws(WireError) {
        self.reader = reader
        self.holderCount = holderCount
        try readFile()
        guard flags & FileFlag.ownSizes != 0 else { throw PackedReader.malformed }
        decisionsOffset = self.reader.position
    }

    /// Moves to the next fragment, if there is one.
    mutating func advance() throws(WireError) -> Bool {
        if let code, fragmentNumber + 1 < code.scheme.fragmentCount {
            fragmentNumber += 1
            try readFile()
            return true
        }
        if code == nil { reader.position = try offset(ofDecision: nil) }
        if reader.isAtEnd { return false }
        guard let scheme = try reader.scheme() else { throw PackedReader.malformed }
        try readFile()
        let format: FragmentFormat = flags & FileFlag.xxh3Cells == 0 ? .sha256Cells : .xxh3Cells
        code = FragmentCode(scheme, format: format)
        fragmentNumber = 0
        return true
    }

    func cid() throws(WireError) -> CID {
        if flags & FileFlag.otherCID == 0 { return CID(shardDigest: cidBytes) }
        do { return try CID(exactly: cidBytes) } catch { throw PackedReader.malformed }
    }

    func description() throws(WireError) -> ShardDescription {
        ShardDescription(
            cid: try cid(), blockCount: sizes.blocks, payloadByteCount: sizes.payload,
            fileByteCount: sizes.file, depth: sizes.depth, compressedByteCount: compressedByteCount)
    }

    func isHeld(by holder: Int) throws(WireError) -> Bool {
        if let onlyHolder { return onlyHolder == holder }
        var list = PackedReader(bytes: reader.bytes, position: copiesOffset)
        for _ in 0..<copyCount where try readCopy(&list).holder == holder { return true }
        return false
    }

    /// The current file, without codings.
    func record(of shard: CID, in bytes: [UInt8], holders: [PeerID]) throws(WireError)
        -> ShardRecord
    {
        var list = PackedReader(bytes: reader.bytes, position: copiesOffset)
        var copies: [ShardCopy] = []
        if copyCount > 0 { copies.reserveCapacity(copyCount) }
        while copies.count < copyCount {
            var copy: Copy = (onlyHolder ?? 0, 0, 0, nil)
            if onlyHolder == nil { copy = try readCopy(&list) }
            copies.append(
                ShardCopy(
                    peer: holders[copy.holder], generation: copy.generation,
                    fileByteCount: sizes.file &+ copy.excessByteCount,
                    replacementGeneration: copy.next))
        }
        var record = ShardRecord(
            description: try description(), copies: copies, redundancy: redundancy,
            stored: .packed(bytes, offset: try offset(ofDecision: decision), holders: holders))
        if let code {
            record.fragmentOf = FragmentPosition(shard: shard, code: code, number: fragmentNumber)
        }
        return record
    }

    mutating func remainingCodings() throws(WireError) -> [ShardCoding] {
        var codings: [ShardCoding] = []
        while try advance(), let code {
            if fragmentNumber == 0 {
                codings.append(ShardCoding(code: code, fragments: []))
                codings[codings.count - 1].fragments.reserveCapacity(code.scheme.fragmentCount)
            }
            codings[codings.count - 1].fragments.append(try cid())
        }
        return codings
    }

    /// - Returns: The number of decisions.
    func validateDecisions(holders: [PeerID]) throws(WireError) -> Int {
        var list = PackedReader(bytes: reader.bytes, position: decisionsOffset)
        let count = try list.count()
        for _ in 0..<count {
            var content = PackedReader(bytes: try list.counted())
            _ = try KeptDecision(from: &content, holders: holders)
            guard content.isAtEnd else { throw PackedReader.malformed }
        }
        return count
    }

    /// Where a decision begins or, for `nil`, where the last one ends.
    private func offset(ofDecision number: Int?) throws(WireError) -> Int {
        var list = PackedReader(bytes: reader.bytes, position: decisionsOffset)
        let count = try list.count()
        var skipped = number ?? count
        while skipped > 0 {
            _ = try list.counted()
            skipped -= 1
        }
        if number != nil { _ = try list.count() }
        return list.position
    }

    private mutating func readFile() throws(WireError) {
        flags = try reader.number(below: FileFlag.limit)
        cidBytes = try flags & FileFlag.otherCID == 0 ? reader.raw(32) : reader.counted()
        if flags & FileFlag.ownSizes != 0 {
            sizes = (try reader.count(), try reader.count(), try reader.count(), try reader.count())
            compressedByteCount = try flags & FileFlag.compressed == 0 ? nil : reader.count()
            redundancy = try reader.redundancy()
        }
        decision = try flags & FileFlag.ownDecision == 0 ? 0 : reader.count()
        if flags & FileFlag.listsCopies == 0 {
            (onlyHolder, copyCount) = (try reader.number(below: holderCount), 1)
            return
        }
        (onlyHolder, copyCount) = (nil, try reader.count())
        copiesOffset = reader.position
        var list = reader
        for _ in 0..<copyCount { _ = try readCopy(&list) }
        reader = list
    }

    private func readCopy(_ list: inout PackedReader) throws(WireError) -> Copy {
        var copy: Copy = (
            try list.number(below: holderCount), try list.number(), try list.number(), nil
        )
        if try list.number(below: 2) == 1 { copy.next = try list.number() }
        return copy
    }
}
