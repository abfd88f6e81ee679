import FileImport
import Multiformats
import PosixIO
import Spill
import Synchronization

/// Remembers the dotfiles that downloads have saved in a local copy, and the entries below them, so
/// that an update can tell them from the user's own (RFC 0044).
///
/// An entry that it does not know counts as the user's, and so does a file that has changed.
final class SavedDotfiles: Sendable {
    /// Unchecked, because its objects never leave the lock.
    private struct State: @unchecked Sendable {
        var earlier: RecordFile?
        /// Created for the first entry, so that a copy without dotfiles has no file.
        var new: RecordFile.Writer?
    }

    /// Unlike a cache, these records cannot be rebuilt, so they outlast a copy that is rarely updated.
    private static let lifetime = Duration.seconds(10 * 365 * 86_400)

    private let path: String
    private let isReadOnly: Bool
    private let notify: NoticeHandler
    /// A lock, because entries are visited concurrently. `nil` after an error.
    private let state = Mutex<State?>(State())

    /// - Parameters:
    ///   - copy: The absolute path of the local directory.
    ///   - isReadOnly: For a run that saves nothing in the copy.
    init(of copy: [UInt8], home: String, isReadOnly: Bool, notify: @escaping NoticeHandler) throws {
        path = try RecordFile.path(for: copy, in: home)
        self.isReadOnly = isReadOnly
        self.notify = notify
        // A home directory that is closed to this user has no records. `note` reports it.
        guard (try? FileSystem.loadStatus(path)) != nil else { return }
        update { $0.earlier = try RecordFile(path) }
    }

    static func isDotfile(_ name: [UInt8]) -> Bool { name.first == UInt8(ascii: ".") }

    /// Notes an entry that has the stored content, if it is a dotfile or below one.
    func note(_ path: [[UInt8]], _ status: @autoclosure () throws -> FileStatus?) rethrows {
        guard !isReadOnly, path.contains(where: Self.isDotfile), let status = try status() else {
            return
        }
        update { state in
            let key = try Self.key(path, status)
            try state.earlier?.noteReplaced(key)
            try writer(in: &state).add(key, [])
        }
    }

    /// Whether an earlier download has saved an entry and everything below it.
    ///
    /// A directory counts only as a whole, because a part of one such as `.git` is of no use.
    func contains(_ path: [[UInt8]], in parent: Directory) throws -> Bool {
        guard let name = path.last, let status = try parent.loadStatus(name),
            update({ try $0.earlier?.value(for: Self.key(path, status)) != nil }) == true
        else { return false }
        guard status.kind == .directory else { return true }
        let directory = try parent.openDirectory(name)
        var isComplete = true
        try ListedNames(in: directory).forEachUnclaimed { inner in
            if isComplete { isComplete = try contains(path + [inner], in: directory) }
        }
        return isComplete
    }

    /// - Parameter isComplete: Whether the copy has no saved entries but those that were noted.
    func save(isComplete: Bool) {
        update { state in
            guard state.new != nil || isComplete && state.earlier != nil else { return }
            let new = try writer(in: &state)
            if !isComplete { try state.earlier?.forEachUnreplaced(new.add) }
            try new.commit(pruningAfter: Self.lifetime)
        }
    }

    private func writer(in state: inout State) throws -> RecordFile.Writer {
        let writer = try state.new ?? RecordFile.Writer(path)
        state.new = writer
        return writer
    }

    @discardableResult
    private func update<Value>(_ body: (inout State) throws -> Value) -> Value? {
        state.withLock { state in
            guard state != nil else { return nil }
            do {
                return try body(&state!)
            } catch {
                notify("warning: \(error); --delete will spare the dotfiles of this copy")
                state = nil
                return nil
            }
        }
    }

    private static func key(_ path: [[UInt8]], _ status: FileStatus) throws -> SpillKey {
        var bytes: [UInt8] = []
        bytes.appendPath(path)
        if status.kind != .directory {
            bytes.appendNumber(UInt64(status.byteCount))
            bytes.appendNumber(UInt64(bitPattern: status.modifiedSeconds))
            bytes.appendNumber(UInt64(status.modifiedNanoseconds))
        }
        return try SpillKey(hashing: bytes)
    }
}
