import Multiformats
import Spill

/// Where a shard file has a block, according to the digest index at its end.
package struct ListedSection: Equatable, Sendable, BitwiseCopyable {
    package let key: Key32
    /// The file offset behind the section.
    package let end: Int
    /// Includes the section's length and CID.
    package let byteCount: Int
    /// Set if the section holds an envelope.
    package let envelopeByteCount: Int?
    /// Set for an envelope whose header has been read.
    package let blockByteCount: Int?
}

/// The sections of one shard in a scratch file, because a shard of small files has millions.
///
/// `@unchecked Sendable`: one task uses it at a time.
package final class ListedSections: @unchecked Sendable {
    private static let batchCount = 4096
    private static let stride = MemoryLayout<ListedSection>.stride

    private let file: any ScratchFile

    init(scratch: any ScratchSpace) throws {
        file = try scratch.makeFile()
    }

    func append(_ sections: [ListedSection]) throws {
        _ = try sections.withUnsafeBytes(file.append)
    }

    /// Visits the sections in the order of the shard file.
    package func forEachBatch(_ visit: ([ListedSection]) async throws -> Void) async throws {
        let total = Int(file.byteCount) / Self.stride
        for start in Swift.stride(from: 0, to: total, by: Self.batchCount) {
            let count = min(Self.batchCount, total - start)
            let batch = try [ListedSection](unsafeUninitializedCapacity: count) { space, filled in
                let bytes = UnsafeMutableRawBufferPointer(
                    start: space.baseAddress, count: count * Self.stride)
                try file.read(at: UInt64(start * Self.stride), into: bytes)
                filled = count
            }
            try await visit(batch)
        }
    }
}
