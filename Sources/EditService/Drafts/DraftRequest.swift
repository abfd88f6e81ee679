import DatasetEditing
import Pinset
import ShardPlanner

/// Changes to a draft that are applied together or not at all.
package struct DraftRequest: Sendable {
    package typealias Condition = @Sendable (DraftSnapshot) async throws -> Void

    /// A draft holds files, symlinks and single directories, so a subtree must be flattened.
    package enum Changes: Sendable {
        /// Derives the changes from a view that includes the earlier requests of the batch.
        ///
        /// It is called again after a concurrent write, and the batch is stored again if the result
        /// differs. An error fails only this request. It must not wait for another draft write.
        case planned(@Sendable (DraftView) async throws -> [PathChange])
        /// Any number of changes, the same on every call. The request gets a batch of its own.
        case stream(@Sendable () async throws -> any ChangeSource)

        package static func list(_ changes: [PathChange]) -> Changes { .planned { _ in changes } }
    }

    /// Fails the request if a path may have been written since another peer looked at the draft.
    package struct Precondition: Sendable {
        package struct Failure: Error {}

        let path: EditPath
        let seen: DraftPosition

        /// - Parameter seen: Its sequence is the last log index that the peer had applied.
        package init(_ path: EditPath, isUnchangedSince seen: DraftPosition) {
            self.path = path
            self.seen = seen
        }

        func check(in snapshot: DraftSnapshot) async throws {
            let newer = snapshot.draft?.writes.filter { $0.sequence > seen.sequence } ?? []
            guard snapshot.position.version == seen.version,
                snapshot.basis.lastDraftEnd <= seen.sequence,
                try await !snapshot.view.isChanged(path, byStagedOr: newer.map(\.run))
            else { throw Failure() }
        }
    }

    package var changes: Changes
    package var precondition: Precondition?
    /// Has every block of the files that the changes name.
    package var payload: Payload
    /// Removing a missing path is no error.
    package var ignoresMissing = false
    /// Fills the counts of the result, which takes one more lookup for each change.
    package var countsEntries = false
    /// Throws to fail the request, atomically with the write. It then gets a batch of its own.
    package var condition: Condition?
    /// Those of the client, which are checked likewise.
    var conditions = EditConditions()
    /// Is recorded with the write. The request fails with `uploadExists` if its ID is taken.
    var keyed: KeyedRequest?

    package init(_ changes: Changes, payload: Payload = .none) {
        self.changes = changes
        self.payload = payload
    }

    var sharesBatch: Bool {
        if case .planned = changes { condition == nil && !conditions.concernEntries } else { false }
    }
}

/// What a request has changed in the view of its draft.
package struct DraftWriteResult: Equatable, Sendable {
    package internal(set) var changeCount = 0
    /// The upload that became the write; `nil` if the request's batch has stored nothing.
    var upload: UploadID?
    /// Files and symlinks. These three counts are 0 unless the request sets `countsEntries`.
    package private(set) var addedCount = 0
    package private(set) var replacedCount = 0
    /// Removed paths. A directory counts once.
    package private(set) var removedCount = 0

    /// - Parameter view: Does not include the change.
    mutating func count(_ change: PathChange, in view: DraftView) async throws {
        switch change.action {
        case .put:
            if try await view.entry(at: change.path) == nil {
                addedCount += 1
            } else {
                replacedCount += 1
            }
        case .remove: if try await view.entry(at: change.path) != nil { removedCount += 1 }
        case .directory, .removeIfEmpty, .prune, .amend: break
        }
    }
}
