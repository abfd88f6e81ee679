import Glibc
import Multiformats
import ShardPlanner

/// Computes the CID of a cell in fragment format 2: the XXH3-128 of its block (RFC 0021).
///
/// It belongs to one thread at a time.
package final class CellChecksum {
    private let library = XXHashLibrary.shared
    private let state: OpaquePointer

    package init() {
        guard let state = library.createState() else { fatalError("out of memory") }
        self.state = state
        // These functions fail only for a null state.
        _ = library.reset(state)
    }

    deinit { _ = library.freeState(state) }

    package func append(_ bytes: UnsafeRawBufferPointer) {
        _ = library.update(state, bytes.baseAddress, bytes.count)
    }

    /// The digest is big-endian, as `xxh128sum` prints it.
    package var cid: CID {
        let halves = library.digest(state)
        let function = FragmentFormat.checksumFunction
        return withUnsafeBytes(of: (halves.rem.bigEndian, halves.quot.bigEndian)) {
            CID(version: .v1, codec: .raw, hashFunction: function, digest: $0)
        }
    }

    package static func cid(of parts: UnsafeRawBufferPointer...) -> CID {
        let checksum = CellChecksum()
        for part in parts { checksum.append(part) }
        return checksum.cid
    }
}

extension BlockVerifier {
    /// Like `verify`, but for a section of a stored file, which may be a cell. Never use it for a
    /// block that a client has sent.
    package func verifySection(_ cid: CID, _ block: UnsafeRawBufferPointer) throws(HashError)
        -> Bool
    {
        if cid.isCellChecksum { return CellChecksum.cid(of: block) == cid }
        return try verify(cid, block)
    }
}
