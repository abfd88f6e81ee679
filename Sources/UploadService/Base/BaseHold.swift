import ClusterCore
import Foundation
import Multiformats
import Pinset
import ShardPlanner

/// An upload without content, which keeps a base for the upload that continues it (RFC 0060).
///
/// The state keeps the base's layers, as it does for any upload. It forgets the root and who may see
/// the blocks when the version is deleted, so the hold's options record those.
struct BaseHold {
    /// What the sender could use of the base when the hold opened.
    struct Access: Codable {
        let root: String
        /// The layout has no blocks of a CAR that the root does not reach.
        let hasOnlyReachableBlocks: Bool
        /// The sender may reuse no block.
        let isHidden: Bool
        /// See `BaseSelection`.
        let isReachableOnly: Bool
    }

    /// No request can set the metadata with this key. A hold never commits, so no pin gets it.
    private static let metadataKey = ""

    let upload: UploadID
    let layout: UploadID
    let access: Access

    /// The hold on this root that an open upload is or continues, if the same token has opened it.
    init?(of id: UploadID, on root: String, token: TokenRecord?, in state: PinsetState) throws {
        guard let first = state.writers(of: id).first.flatMap(state.upload), first.isOpen,
            first.options.request?.author == token?.id, let layout = first.options.base,
            let text = first.options.metadata[Self.metadataKey]
        else { return nil }
        let access = try JSONDecoder().decode(Access.self, from: Data(text.utf8))
        guard access.root == root else { return nil }
        upload = first.id
        self.layout = layout
        self.access = access
    }

    /// Makes the upload with these options a hold on their base.
    static func record(_ access: Access, in options: inout UploadOptions) throws {
        var values = options.metadata.dictionary
        values[metadataKey] = String(decoding: try JSONEncoder().encode(access), as: UTF8.self)
        options.metadata = PinMetadata(values)
    }
}

extension BaseCatalog {
    /// Calls `open` with the base that the options of a new upload must name.
    ///
    /// The state refuses a deleted layout as a base, but accepts an open upload. So an internal one
    /// lists the shards that the hold keeps. That list stays for as long as the new upload is open.
    func withLayout<Upload>(of base: UploadBase?, open: (UploadID?) async throws -> Upload)
        async throws -> Upload
    {
        guard let base, let hold = base.selection.hold else { return try await open(base?.layout) }
        var options = try UploadOptions(reading: hold, on: peer.id)
        options.sources = base.layers
        let plan = CommitMachine.Plan(upload: .random(), options: options)
        let list = ShardedWriter(plan, in: peer, log: peer.log)
        try await list.open()
        do {
            try await list.reuse(base.reusableShards())
            let upload = try await open(plan.upload)
            await list.abort(reason: "the upload that needs its shards is open")
            return upload
        } catch {
            await list.abort(reason: "\(error)")
            throw error
        }
    }
}
