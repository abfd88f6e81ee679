import DatasetEditing
import Multiformats
import NIOCore
import ShardPlanner
import ShardReading

/// What the sender of a payload requires of its edit.
package struct PutTerms: Sendable {
    /// The edit must not replace a file with other content.
    package var addsOnly = false
    /// The edit must not replace a file that has changed since the version with this number.
    package var seenVersion: Int?
    /// The result must not depend on stored copies of the payload's blocks.
    package var keepsAllBlocks = false
    /// The ID under which the state remembers the edit, if the request has a key.
    package var keyedUpload: UploadID?

    package init() {}
}

/// A change to the newest version of a dataset. It can be applied to any version, repeatedly.
struct TreeEdit: Sendable {
    enum Operation: Sendable {
        case put(TreeEntry, at: EditPath)
        /// Puts an entry whose blocks the version has, because it is at `from`.
        case duplicate(TreeEntry, from: EditPath, to: EditPath)
        case remove([EditPath])
        case move(from: EditPath, to: EditPath)
        /// Applies the writes of the attempt, optionally without those whose run is lost.
        case commit(skipsLost: Bool)
    }

    /// The version no longer has the entry that `duplicate` relies on.
    struct SourceMissing: Error {}

    let operation: Operation
    var payload = Payload.none
    /// The bytes of the payload's blocks that its upload took from its base.
    var reusedByteCount = 0
    /// The layers of that base, if the payload does not list the blocks that it took from them.
    var omittedLayers: [UploadID] = []
    var terms = PutTerms()
    /// In a dry run, has the blocks that would be the payload.
    var source: DatasetReader?
    /// Where the entry of a copy has its attributes.
    var copy: NewVersion.Copy?
    /// Derives what a commit applies from the changes of its draft.
    var selection: @Sendable (any ChangeSource) -> any ChangeSource = { $0 }
    /// Whether files and directories replace each other. Otherwise that is an error.
    var mayChangeKinds = false
    /// What a commit requires of its draft.
    var expectedDraft: DraftCondition?
    var commitBasis = CommitBasis.eachWrite

    /// A payload that is an upload has the ID of the key, and records the result itself.
    var keyedUpload: UploadID? { payload.upload == nil ? terms.keyedUpload : nil }

    /// The size of the payload's DAG.
    var addedByteCount: Int {
        guard case .put(let entry, _) = operation else { return 0 }
        return Int(clamping: entry.cumulativeByteCount)
    }
}

/// The blocks of a payload in memory, and those of some readers.
struct OverlaidBlocks: BlockSource {
    let memory: [CID: [UInt8]]
    private let readers: [DatasetReader]
    /// Some shards of the readers have no intact file, even on a peer that is down.
    var hasLostShards = false

    init(_ payload: Payload, over readers: [DatasetReader]) {
        self.readers = readers
        guard case .blocks(let blocks) = payload else {
            memory = [:]
            return
        }
        memory = Dictionary(blocks.map { ($0.cid, $0.bytes) }) { first, _ in first }
    }

    func isLoss(_ error: any Error) -> Bool { hasLostShards && error.isDamage }

    func block(_ cid: CID) async throws -> [UInt8] {
        if let bytes = memory[cid] { return bytes }
        for reader in readers {
            do {
                return Array(try await reader.block(cid).readableBytesView)
            } catch BlockReadError.notFound {
                continue
            }
        }
        throw BlockReadError.notFound(cid)
    }
}
