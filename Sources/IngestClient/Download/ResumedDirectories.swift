import Glibc
import Importer
import Multiformats
import PosixIO
import Synchronization

/// The existing directories that a resumed download adds to.
///
/// One that an earlier `get` made read-only is opened to its owner until the download stops. When
/// the download is complete, each gets its stored time, which adding entries has changed.
final class ResumedDirectories: Sendable {
    private static let ownerAccess: UInt32 = 0o700
    /// The sticky bit marks a destination that a run has opened, in case that run is killed.
    private static let openedMark: UInt32 = 0o1000

    private let root: Directory
    private let rootAttributes: EntryMetadata
    /// The path and final attributes of each directory below the root, children before parents.
    private let log = Mutex(RecordLog())

    init(root: Directory, stored: EntryMetadata) throws {
        let current = try root.file.loadStatus().permissions
        // A writable destination may be the user's own directory, so it never becomes read-only.
        let locked = Self.lockedMode(current, stored: stored.mode)
        let wasOpened = current & Self.openedMark != 0
        let mode =
            locked == current ? current : wasOpened ? locked.map { $0 & ~Self.openedMark } : nil
        self.root = root
        rootAttributes = EntryMetadata(mode: mode, mtime: stored.mtime)
        if mode != nil {
            try Self.ifOwner {
                try root.file.setPermissions(current | Self.ownerAccess | Self.openedMark)
            }
        }
    }

    /// Gives the owner access to a directory. It must be passed to `leave` afterwards.
    func open(_ name: [UInt8], _ status: FileStatus, in parent: Directory, stored: EntryMetadata)
        throws
    {
        guard Self.lockedMode(status.permissions, stored: stored.mode) != nil else { return }
        try Self.ifOwner { try parent.makeWritable(name, status) }
    }

    /// - Parameter status: The one that was passed to `open`.
    func leave(_ path: [[UInt8]], _ status: FileStatus, stored: EntryMetadata) throws {
        let attributes = EntryMetadata(
            mode: Self.lockedMode(status.permissions, stored: stored.mode), mtime: stored.mtime)
        guard !attributes.isEmpty else { return }
        try log.withLock { try $0.append(Self.record(path, attributes)) }
    }

    func finish(_ sync: CopySync) throws { try close(completing: sync) }

    /// Restores the modes after a failed download.
    func abandon(notify: NoticeHandler) {
        do {
            try close(completing: nil)
        } catch {
            notify("warning: some read-only directories remain writable: \(error)")
        }
    }

    /// The mode to restore, if the stored mode restricts the owner and the directory has that mode,
    /// or has it with the access that a killed run added.
    private static func lockedMode(_ current: UInt32, stored: UInt32?) -> UInt32? {
        guard let stored = stored.map({ $0 & 0o777 }), stored & ownerAccess != ownerAccess,
            [stored, stored | ownerAccess].contains(current & 0o777)
        else { return nil }
        return current & ~0o777 | stored
    }

    /// Children come first, because the mode of their parent may deny access to them.
    ///
    /// - Parameter sync: `nil` after a failure, which sets no times.
    private func close(completing sync: CopySync?) throws {
        func close(_ directory: Directory, _ attributes: EntryMetadata) throws {
            try Self.ifOwner {
                if let mode = attributes.mode { try directory.file.setPermissions(mode) }
                guard sync != nil else { return }
                try directory.file.apply(EntryMetadata(mtime: attributes.mtime))
            }
            try sync?.add(directory.file, in: directory)
        }
        try log.withLock { log in
            try log.replay { record in
                let (path, attributes) = try record.withUnsafeBytes(Self.decode)
                try close(root.openDirectory(path: path), attributes)
            }
        }
        try close(root, rootAttributes)
    }

    /// A directory of another user was not made by this user's `get`, and keeps its attributes.
    static func ifOwner(_ change: () throws -> Void) throws {
        do {
            try change()
        } catch let error as IOError where error.code == EPERM {}
    }

    private static func record(_ path: [[UInt8]], _ attributes: EntryMetadata) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendPath(path)
        bytes.append(attributes.mode == nil ? 0 : 1)
        if let mode = attributes.mode { bytes.appendNumber(UInt64(mode)) }
        bytes.append(attributes.mtime == nil ? 0 : 1)
        if let mtime = attributes.mtime {
            bytes.appendNumber(UInt64(bitPattern: mtime.seconds))
            bytes.appendNumber(UInt64(mtime.nanoseconds))
        }
        return bytes
    }

    private static func decode(_ record: UnsafeRawBufferPointer) throws
        -> (path: [[UInt8]], attributes: EntryMetadata)
    {
        var (cursor, attributes) = (ByteCursor(record), EntryMetadata.none)
        let path = try cursor.path()
        if try cursor.byte() == 1 { attributes.mode = UInt32(try cursor.number()) }
        if try cursor.byte() == 1 {
            attributes.mtime = try UnixFSTime(
                seconds: Int64(bitPattern: cursor.number()), nanoseconds: UInt32(cursor.number()))
        }
        return (path, attributes)
    }
}
