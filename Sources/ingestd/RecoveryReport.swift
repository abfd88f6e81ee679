import IngestAPI
import Multiformats
import Pinset
import ShardPlanner

/// Lists each pin, token and open upload that `restore` or `rebuild` recovered, revived or lost.
struct RecoveryReport {
    let state: PinsetState
    /// The backup or the replaced state, if one is readable.
    let previous: PinsetState?
    let isFromBackup: Bool
    /// Roots whose expiry or restore period had elapsed and was discarded.
    let elapsed: Set<CID>
    /// The shards on disk.
    let present: Set<CID>
    let time: LogTime

    private var previousName: String { isFromBackup ? "the backup" : "the previous state" }

    var lines: [String] {
        let missing = state.shards(limit: .max).map(\.description.cid).filter {
            !present.contains($0)
        }
        let summary =
            "\(state.rootCount) \(state.rootCount == 1 ? "root" : "roots") pinned, "
            + "\(state.allRemovedRoots.count) removed but restorable"
        let shardLines = missing.map { "missing shard \($0)" }
        return [pinLines, tokenLines, uploadLines, shardLines, [summary], warnings].flatMap { $0 }
    }

    private var pinLines: [String] {
        let wasRemoved = Set(previous?.allRemovedRoots.map(\.record.root) ?? [])
        let pins = state.savedPins
        let kept = Set(pins.map(\.record.root))
        let lost = (previous?.savedPins ?? []).filter { !kept.contains($0.record.root) }
        return pins.map { line(for: $0, wasRemoved: wasRemoved.contains($0.record.root)) }
            + lost.map(line(forAbsent:))
    }

    private func line(forAbsent pin: SavedPin) -> String {
        // A restore omits a pin only if the disk has neither its record nor a shard of its own.
        isFromBackup
            ? "deleted pin \(Self.label(pin)): its root record and shards were deleted after the backup"
            : "lost pin \(Self.label(pin)): in \(previousName), but its root record is gone"
    }

    private func line(for pin: SavedPin, wasRemoved: Bool) -> String {
        let root = pin.record.root
        var verb = "recovered"
        var notes: [String] = []
        if let end = pin.removedUntil {
            verb = "removed"
            notes.append("restorable until \(Self.text(end))")
        } else if elapsed.contains(root) {
            verb = "revived"
            notes.append("its expiry or restore period has elapsed and was discarded")
        } else if let previous, previous.root(root) == nil {
            if wasRemoved { verb = "revived" }
            notes.append("\(wasRemoved ? "removed" : "not") in \(previousName)")
        }
        if let end = pin.record.options.expireAt { notes.append("expires \(Self.text(end))") }
        let shards = pin.record.uploads.flatMap { state.shards(ofUpload: $0) }
        let missingCount = shards.count { !present.contains($0.description.cid) }
        if missingCount > 0 { notes.append("\(missingCount) of \(shards.count) shards missing") }
        let details = notes.isEmpty ? "" : ": " + notes.joined(separator: "; ")
        return "\(verb) pin \(Self.label(pin))\(details)"
    }

    private var tokenLines: [String] {
        let lost = validTokens(in: previous).filter { state.token(id: $0.id) == nil }
        return validTokens(in: state).map { "recovered token \(Self.label($0))" }
            + lost.map { "lost token \(Self.label($0))" }
    }

    private var uploadLines: [String] {
        (previous?.allOpenUploads ?? []).filter {
            $0.options.purpose == .content && !state.knows($0.id)
        }.map {
            "lost upload \($0.id)\(Self.quoted($0.options.name)): it cannot be resumed"
        }
    }

    private var warnings: [String] {
        var warnings: [String] = []
        if !validTokens(in: state).isEmpty {
            warnings.append(
                "a recovered token is valid again even if it was revoked after the backup; "
                    + "revoke it with `ingest-cli tokens rm ID`")
        }
        let scope = previous == nil ? "" : " after \(previousName) was saved"
        warnings.append(
            "any tokens created with `ingest-cli tokens add`\(scope) are lost and cannot be listed")
        if state.clusterVersion < 2 {
            warnings.append(
                "root records of cluster version 1 do not show removals, so removed roots "
                    + "may be pinned again")
        }
        return warnings.map { "warning: \($0)" }
    }

    private func validTokens(in state: PinsetState?) -> [TokenRecord] {
        (state?.allTokens ?? []).filter { token in token.end.map { $0 > time } ?? true }
    }

    static func label(_ pin: SavedPin) -> String {
        "\(pin.record.root)\(quoted(pin.record.options.name))"
    }

    private static func label(_ token: TokenRecord) -> String {
        let scopes = token.scopes.map(\.rawValue).sorted().joined(separator: ",")
        return "\(token.id)\(quoted(token.name)) (\(scopes))"
    }

    private static func quoted(_ name: String) -> String {
        name.isEmpty ? "" : " \"\(TerminalText.escaped(name))\""
    }

    private static func text(_ time: LogTime) -> String {
        WallTime(milliseconds: time.millisecondsSinceEpoch).description
    }
}
