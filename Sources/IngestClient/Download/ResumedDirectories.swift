import Glibc
import Importer
import Multiformats
import PosixIO

/// The existing directories that a resumed download adds to.
///
/// One that an earlier `get` made read-only is opened to its owner until the download stops. When
/// the download is complete, each gets its stored time, which adding entries has changed.
final class ResumedDirectories {
    private static let ownerAccess: UInt32 = 0o700
    /// The sticky bit marks a destination that a run has opened, in case that run is killed.
    private static let openedMark: UInt32 = 0o1000

    private let root: Directory
    private let rootAttributes: EntryMetadata
    /// The depth, name and final attributes of each directory below the root, in preorder.
    private var log = RecordLog()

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

    /// - Parameter depth: 1 for an entry of the root. Calls must be in depth-first order.
    func open(
        _ name: [UInt8], _ status: FileStatus, in parent: Directory, depth: Int,
        stored: EntryMetadata
    ) throws -> Directory {
        let mode = Self.lockedMode(status.permissions, stored: stored.mode)
        if mode != nil { try Self.ifOwner { try parent.makeWritable(name, status) } }
        let directory = try parent.openDirectory(name)
        try log.append(Self.record(depth, name, EntryMetadata(mode: mode, mtime: stored.mtime)))
        return directory
    }

    func finish() throws { try close(settingTimes: true) }

    /// Restores the modes after a failed download.
    func abandon(notify: NoticeHandler) {
        do {
            try close(settingTimes: false)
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
    private func close(settingTimes: Bool) throws {
        var open = [(directory: root, attributes: rootAttributes)]
        func close(downTo depth: Int) throws {
            while open.count > depth {
                let (directory, attributes) = open.removeLast()
                try Self.ifOwner {
                    if let mode = attributes.mode { try directory.file.setPermissions(mode) }
                    guard settingTimes else { return }
                    try directory.file.apply(EntryMetadata(mtime: attributes.mtime))
                }
            }
        }
        try log.replay { record in
            let (depth, name, attributes) = try record.withUnsafeBytes(Self.decode)
            try close(downTo: depth)
            open.append((try open[depth - 1].directory.openDirectory(name), attributes))
        }
        try close(downTo: 0)
    }

    /// A directory of another user was not made by this user's `get`, and keeps its attributes.
    private static func ifOwner(_ change: () throws -> Void) throws {
        do {
            try change()
        } catch let error as IOError where error.code == EPERM {}
    }

    private static func record(_ depth: Int, _ name: [UInt8], _ attributes: EntryMetadata)
        -> [UInt8]
    {
        var bytes: [UInt8] = []
        bytes.appendNumber(UInt64(depth))
        bytes.appendRun(name)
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
        -> (depth: Int, name: [UInt8], attributes: EntryMetadata)
    {
        var (cursor, attributes) = (ByteCursor(record), EntryMetadata.none)
        let (depth, name) = (try cursor.count(), try cursor.run())
        if try cursor.byte() == 1 { attributes.mode = UInt32(try cursor.number()) }
        if try cursor.byte() == 1 {
            attributes.mtime = try UnixFSTime(
                seconds: Int64(bitPattern: cursor.number()), nanoseconds: UInt32(cursor.number()))
        }
        return (depth, name, attributes)
    }
}
