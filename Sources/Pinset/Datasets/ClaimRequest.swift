/// What an add says about its claim in addition to the pin options. Needs cluster version 3.
package struct ClaimRequest: Equatable, Sendable {
    package static let messageByteLimit = 4096
    package static let batchByteLimit = 64
    package static let cidOptionsByteLimit = 512
    /// Leaves numbers for later versions, and keeps them exact in JSON.
    package static let numberLimit = 1 << 40

    /// The ID of the requesting token.
    package var author: String?
    package var message = ""
    /// The add fails unless this is the number of the newest version; 0 requires that there is none.
    package var expectedVersion: Int?
    /// Versions with the same value come from one command and count as one for retention.
    package var batch: String?
    /// The options that determined the CIDs, as a canonical query string.
    package var cidOptions: String?
    /// The number and time of a version that is copied from another cluster.
    package var number: Int?
    package var createdAt: LogTime?
    /// The request specified the shard size, which therefore becomes the dataset's.
    package var setsShardLimit = false
    /// The allocations come from the dataset's policy, not from the request.
    package var inheritsAllocations = false
    /// The draft that the upload writes to or commits.
    package var draft: String?
    /// The upload's sources are the first writes of `draft`, which its commit removes.
    package var commitsDraft = false
    /// No client knows the upload's ID. `UploadOptions.role` says what it is for.
    package var isUnlisted = false
    /// The dataset that the name meant when the write began. The write follows it through renames,
    /// and fails once it is removed. Needs cluster version 4.
    package var dataset: DatasetID?
    /// The upload only records removals, so it may use reserved space. Needs cluster version 4.
    package var isRemoval = false
    /// The upload is part of an edit, so it does not wait for the repair of the shards that it
    /// reuses. Needs cluster version 4.
    package var isEdit = false
    /// For an attempt of an edit, how often other versions came first. Needs cluster version 4.
    package var conflictCount: Int?
    /// The options of a write to a draft, which take effect at its commit; for a commit, those that
    /// it applies. Needs cluster version 4.
    package var deferred: DatasetPolicy?
    /// The upload's `compresses` becomes the dataset's. Needs cluster version 4.
    package var setsCompression = false
    /// Makes a version even if the newest one has the same root. Needs cluster version 6.
    package var isNewVersion = false
    /// A full host or zone refuses the upload instead of weakening it. Needs cluster version 8.
    package var refusesWeakerPlacement = false
    /// If the write creates `draft`, that draft is temporary. Needs cluster version 9.
    package var isTemporary = false
    /// The write must not create or restore a dataset under a name that another owner has. Needs
    /// cluster version 9.
    package var keepsNamesUnique = false
    /// The add is refused if it would lower a redundancy. Needs cluster version 10.
    package var keepsRedundancy = false

    package init() {}

    var requiredVersion: Int {
        if keepsRedundancy { return 10 }
        if isTemporary || keepsNamesUnique { return 9 }
        if refusesWeakerPlacement { return 8 }
        if isNewVersion { return 6 }
        return dataset != nil || isRemoval || isEdit || conflictCount != nil || deferred != nil
            || setsCompression ? 4 : 3
    }

    func validate() throws(Refusal) {
        for (field, text, limit) in [
            ("message", message, Self.messageByteLimit),
            ("batch", batch ?? "", Self.batchByteLimit),
            ("cid-options", cidOptions ?? "", Self.cidOptionsByteLimit),
        ] where text.utf8.count > limit {
            throw .catalog(.tooLong(field: field, byteCount: text.utf8.count, limit: limit))
        }
        if let draft, !Draft.isValidName(draft) {
            throw .catalog(
                .invalidDraft(String(draft.unicodeScalars.prefix(2 * VersionTag.byteLimit))))
        }
        if let number, !(1...Self.numberLimit).contains(number) {
            throw .catalog(.numberUnavailable(number))
        }
    }
}
