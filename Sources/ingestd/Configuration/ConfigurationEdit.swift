import Foundation
import PosixIO

/// A change of some settings in the configuration file, which keeps its comments and other values.
///
/// It also gives the file the current format, if possible, and then keeps the original as a backup.
struct ConfigurationEdit {
    static let byteLimit = 1 << 20

    private let path: String
    /// `nil` if the file does not exist.
    private let original: [UInt8]?
    private let edited: ConfigurationText
    /// Where `save` keeps the original; `nil` unless the edit upgrades the file's format.
    let backupPath: String?

    /// Prepares the change without writing.
    ///
    /// - Parameter unsetting: The settings that return to their defaults.
    /// - Throws: If the file is not writable, or has a form in which the values cannot be replaced.
    init(_ values: [String: String], unsetting: [Setting] = [], in file: String) throws {
        path = FileSystem.resolved(file)
        let status = try FileSystem.loadStatus(path)
        let defaults = Dictionary(
            uniqueKeysWithValues: unsetting.map { ($0.name, $0.defaultValue) })
        let manual = ConfigurationError.notEditable(
            path: file, values: defaults.merging(values) { $1 })
        guard status?.kind ?? .file == .file, access(FileSystem.directory(of: path), W_OK) == 0
        else { throw manual }
        original = status == nil ? nil : try FileSystem.loadFile(path, byteLimit: Self.byteLimit)
        let old = try ConfigurationText(decoding: original ?? [], path: file)
        var text = try old.upgraded() ?? old
        let expected = try text.values().filter { defaults[$0.key] == nil }.merging(values) { $1 }
        for setting in unsetting { text.unset(setting) }
        for setting in Setting.all {
            if let value = values[setting.name] { text.set(setting, to: value) }
        }
        // A result that does not parse needs the same advice as a wrong one.
        guard (try? text.values()) == expected else { throw manual }
        edited = text
        if let original, text.isMarked, !old.isMarked {
            backupPath = try Self.backupPath(for: original, of: path)
        } else {
            backupPath = nil
        }
    }

    /// Replaces the file atomically, with the same owner and mode.
    ///
    /// - Throws: Also if another process has changed the file since `init`.
    func save() throws {
        guard let original else {
            let owner = try FileOwner(of: FileSystem.directory(of: path))
            return try Self.replace(path, with: edited.bytes, owner, permissions: 0o644)
        }
        // A daemon that starts and a command may both edit the file, and daemons may share it.
        let file = try FileDescriptor(path, for: .read)
        defer { withExtendedLifetime(file) {} }
        guard flock(file.number, LOCK_EX) == 0 else { throw IOError("lock", path, .system(errno)) }
        guard let permissions = try FileSystem.loadStatus(path)?.permissions,
            try FileSystem.loadFile(path, byteLimit: Self.byteLimit) == original
        else { throw ConfigurationError.changedConcurrently(path: path) }
        let owner = try FileOwner(of: path)
        if let backupPath {
            try Self.replace(backupPath, with: original, owner, permissions: permissions)
        }
        try Self.replace(path, with: edited.bytes, owner, permissions: permissions)
    }

    /// A backup with other contents stays: a deployment tool or a restore may bring an old file back.
    private static func backupPath(for contents: [UInt8], of path: String) throws -> String {
        var candidate = path + ".before-0.10"
        var number = 1
        while try FileSystem.loadStatus(candidate) != nil,
            try FileSystem.loadFile(candidate) != contents
        {
            number += 1
            candidate = "\(path).before-0.10.\(number)"
        }
        return candidate
    }

    /// The file gets its name last, so that a crash leaves none that the daemon cannot read.
    private static func replace(
        _ path: String, with contents: [UInt8], _ owner: FileOwner, permissions: mode_t
    ) throws {
        let staged = path + ".edited"
        do {
            try FileSystem.saveFile(staged, contents, permissions: permissions & 0o700)
            try owner.assign(staged)
            guard chmod(staged, permissions) == 0 else {
                throw IOError("change the mode of", staged, .system(errno))
            }
            try FileSystem.rename(staged, to: path)
        } catch {
            // The first error is the one to report, and the next attempt replaces the file.
            _ = try? FileSystem.removeFile(staged)
            throw error
        }
        try FileSystem.synchronizeDirectory(FileSystem.directory(of: path))
    }
}

extension FileSystem {
    /// The absolute path without symbolic links, as far as it exists.
    static func resolved(_ path: String) -> String {
        if let real = realpath(path, nil) {
            defer { free(real) }
            return String(cString: real)
        }
        let absolute = DiskList.absolute(path)
        guard let name = absolute.split(separator: "/").last else { return absolute }
        return DiskList.absolute(resolved(directory(of: absolute)) + "/" + name)
    }
}
