import CFileSystems
import FileImport
import Glibc
import PosixIO

/// The names that a feed creates in its source, and what becomes of those that a killed run leaves.
enum WorkName {
    /// Continues with an ID, a dash and the file's own name.
    private static let asidePrefix = Array(".ingest-cli-removing-".utf8)
    private static let probePrefix = Array(".ingest-cli-clock-".utf8)
    /// Release 0.10.0 moved files into a subdirectory of this one.
    private static let folder = Array(".ingest-cli-removing".utf8)
    private static let dash = UInt8(ascii: "-")

    static func matches(_ name: [UInt8]) -> Bool {
        name == folder || name.starts(with: asidePrefix) || name.starts(with: probePrefix)
    }

    /// For a file that shows the clock of a share.
    static func makeProbe() -> [UInt8] { probePrefix + makeID() }

    /// Gives a file a name that no writer uses. It stays in its directory, which needs no new inode
    /// and crosses no branch of a union file system.
    ///
    /// - Returns: That name.
    static func setAside(_ name: [UInt8], in directory: Directory) throws -> [UInt8] {
        let bare = asidePrefix + makeID() + [dash]
        do {
            try directory.rename(name, to: bare + name, in: directory)
            return bare + name
        } catch let error as IOError where error.code == ENAMETOOLONG {
            try directory.rename(name, to: bare, in: directory)
            return bare
        }
    }

    /// Returns a file to its name, or gives it another one if a writer has used that again.
    ///
    /// - Parameter name: Empty if it is not known.
    static func restore(
        _ aside: [UInt8], in holder: Directory, as name: [UInt8], in parent: Directory
    ) throws {
        if !name.isEmpty {
            let result = cfs_rename_to_free_name(
                holder.file.number, RawPath(bytes: aside).cString, parent.file.number,
                RawPath(bytes: name).cString)
            if result == 0 { return }
            // Network file systems lack that call.
            if errno == EINVAL, try parent.loadStatus(name) == nil {
                return try holder.rename(aside, to: name, in: parent)
            }
        }
        let other = Array(name.prefix(200)) + Array(".recovered-".utf8) + makeID()
        try holder.rename(aside, to: other, in: parent)
    }

    /// Undoes what a killed run has left under a name that `matches`. A run that is still in progress
    /// then only deletes less.
    static func recover(_ name: [UInt8], in parent: Directory) throws {
        if name.starts(with: probePrefix) { return try parent.remove(name, isDirectory: false) }
        guard name == folder else {
            let own = name.dropFirst(asidePrefix.count).drop { $0 != dash }.dropFirst()
            return try restore(name, in: parent, as: Array(own), in: parent)
        }
        let shared = try parent.openDirectory(name)
        for run in try shared.loadNames() {
            let holder = try shared.openDirectory(run)
            for file in try holder.loadNames() {
                try restore(file, in: holder, as: file, in: parent)
            }
            try shared.remove(run, isDirectory: true)
        }
        try parent.remove(name, isDirectory: true)
    }

    private static func makeID() -> [UInt8] {
        Array(String(UInt64.random(in: 0 ... .max), radix: 36).utf8)
    }
}
