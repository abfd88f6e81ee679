import Importer
import Multiformats
import PathAttributes

/// One change of a tree. Missing parent directories are implied.
package struct PathChange: Equatable, Sendable {
    package enum Action: Equatable, Sendable {
        /// Sets a file or symlink, or merges a directory. The directory is merged after the changes
        /// below its path, and its mode and time replace the existing ones if it has any.
        case put(TreeEntry)
        /// Creates or keeps a directory, even an empty one. `nil` keeps its mode and time.
        case directory(EntryMetadata?)
        /// Removes the path with everything below it.
        case remove
        /// Makes a directory implied: it exists only while it has entries.
        case removeIfEmpty
        /// Like `removeIfEmpty`, but has no effect after another change of the same path, or on a
        /// directory that is empty in the underlying tree.
        case prune
        /// Replaces the time and attributes of the file with this CID, or of the directory for `nil`.
        /// It has no effect on any other entry, and none on the tree.
        case amend(CID?)
    }

    /// What the version beneath a draft had at a path when the draft wrote to it.
    package struct Basis: Equatable, Sendable {
        /// `nil` if it had nothing there.
        package let cid: CID?
    }

    package var path: EditPath
    package var action: Action
    /// Whether the path is removed first, which permits a change of its kind.
    package var replaces = false
    /// Milliseconds since 1970.
    package var time: Int64
    /// Stored in runs; they never affect the tree.
    package var attributes: [String: String]
    /// Set for a change that `clears`, in a draft whose commit can conflict. Needs cluster version 10.
    package internal(set) var basis: Basis?

    package static let attributeByteLimit = 32 << 10

    package init(
        _ path: EditPath, _ action: Action, time: Int64 = 0, attributes: [String: String] = [:]
    ) {
        self.path = path
        self.action = action
        self.time = time
        self.attributes = attributes
    }

    /// This change, preceded by those that remove the directories which it leaves empty.
    package func pruningAncestors() -> [PathChange] {
        path.ancestors.dropFirst().map { PathChange($0, .prune, time: time) } + [self]
    }

    /// The file or symlink that it sets.
    package var file: TreeEntry? {
        if case .put(let entry) = action, !entry.isDirectory { entry } else { nil }
    }

    package var isAmendment: Bool { if case .amend = action { true } else { false } }

    /// For an amendment, the change that sets its entry with the new attributes.
    ///
    /// - Parameter entry: What is at the path; `nil` for a directory.
    /// - Returns: `nil` if the amendment is for other content.
    package func applied(to entry: TreeEntry?) -> PathChange? {
        let file = entry?.isDirectory == false ? entry : nil
        guard action == .amend(file?.cid) else { return nil }
        return PathChange(
            path, file.map { .put($0) } ?? .directory(nil), time: time,
            attributes: amendedAttributes)
    }

    /// Never empty for a file, which would then inherit the attributes that the amendment removes.
    private var amendedAttributes: [String: String] {
        attributes.isEmpty && action != .amend(nil)
            ? [AttributeKey.cleared.rawValue: ""] : attributes
    }

    /// Whether it hides everything older at and below its path.
    package var clears: Bool { replaces || action == .remove || file != nil }

    /// The kind of the entry that it sets or keeps.
    var createdKind: EntryKind? {
        switch action {
        case .put(let entry): entry.kind
        case .directory: .directory
        case .remove, .removeIfEmpty, .prune, .amend: nil
        }
    }

    /// The single change that has the effect of `older` followed by this one.
    func following(_ older: PathChange?) -> PathChange {
        guard let older else { return self }
        if case .amend(let file) = action { return amending(older, file: file) }
        if older.isAmendment, action != .prune { return self }
        var combined = self
        combined.replaces = replaces || older.clears
        guard !clears else { return combined }
        combined.basis = older.basis
        switch (action, older.action) {
        case (.prune, _), (.removeIfEmpty, .put): return older
        case (.directory(nil), .directory): combined.action = older.action
        default: break
        }
        return combined
    }

    private func amending(_ older: PathChange, file: CID?) -> PathChange {
        switch older.action {
        case .amend, .prune: return self
        case .put(let entry) where entry.cid == file: break
        case .directory where file == nil: break
        case .put, .directory, .remove, .removeIfEmpty: return older
        }
        var amended = older
        (amended.time, amended.attributes) = (time, amendedAttributes)
        return amended
    }

    /// - Throws: If a run cannot hold this change.
    func checkStorable() throws(EditError) {
        if case .put(let entry) = action, entry.isDirectory { throw .directoryInRun(path) }
        let byteCount = attributes.reduce(0) { $0 + $1.key.utf8.count + $1.value.utf8.count }
        guard byteCount <= Self.attributeByteLimit else {
            throw .attributesTooLarge(path, byteCount: byteCount)
        }
    }
}

/// Changes in strictly ascending order of their paths. They apply in that order, so the removal of
/// a directory does not affect the changes below it in the same source.
package protocol ChangeSource: Sendable {
    mutating func next() async throws -> PathChange?
}
