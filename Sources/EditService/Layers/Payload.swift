import DatasetEditing
import Importer
import Multiformats
import Pinset

package struct Block: Sendable {
    package let cid: CID
    package let bytes: [UInt8]

    package init(cid: CID, bytes: [UInt8]) {
        self.cid = cid
        self.bytes = bytes
    }
}

/// All blocks of the files that an edit or a draft write adds.
package enum Payload: Sendable {
    /// They go into the shard of the edit, or into one that concurrent draft writes share.
    case blocks([Block])
    /// The owner of the upload calls `completeAbsorbed` after a success, and otherwise aborts or
    /// suspends it.
    case upload(SealedUpload)

    package static let none = Payload.blocks([])
    /// The size up to which blocks stay in memory.
    package static let memoryByteLimit = 1 << 20

    /// - Parameter byteCount: Of a body; `nil` if it is unknown.
    package static func fitsInMemory(_ byteCount: Int?) -> Bool {
        byteCount ?? .max <= memoryByteLimit
    }

    package var memoryByteCount: Int {
        guard case .blocks(let blocks) = self else { return 0 }
        return blocks.reduce(0) { $0 + $1.bytes.count }
    }

    package var upload: SealedUpload? {
        if case .upload(let upload) = self { upload } else { nil }
    }
}

extension TreeEntry {
    /// An empty file that needs no block, for a change that only carries attributes.
    package static let placeholder = TreeEntry(
        kind: .file, cid: .emptyInline, cumulativeByteCount: 0)
}

extension CID {
    /// Stands for the root of a layer or reader that has no content.
    package static let emptyInline = [UInt8]().withUnsafeBytes {
        CID.identity(codec: .raw, data: $0)
    }
}
