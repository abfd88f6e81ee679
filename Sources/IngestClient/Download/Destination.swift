import FileImport
import Glibc
import PosixIO

/// Where a download is saved.
package struct Destination: Sendable {
    let parent: Directory
    let name: [UInt8]
    package let path: RawPath
    /// The path of `parent` when the requested output is a directory that already exists.
    let existingDirectory: RawPath?

    package init(_ output: RawPath?, defaultName: [UInt8]) throws {
        let slash = UInt8(ascii: "/")
        let target = output ?? RawPath(bytes: Array("./".utf8) + defaultName)
        let current = Directory.current
        // An earlier download may have put a symlink at the default name.
        let follows = output != nil
        if try current.loadStatus(target.bytes, followingLinks: follows)?.kind == .directory {
            parent = try current.openDirectory(target.bytes, followingLinks: follows)
            name = defaultName
            path = RawPath(bytes: target.bytes + [slash] + defaultName)
            existingDirectory = target
            return
        }
        guard let last = target.bytes.split(separator: slash).last,
            PathSafety.isComponent(Array(last))
        else { throw DownloadError.failed("the output path '\(target)' has no file name") }
        let parentPath =
            last.startIndex == 0
            ? Array(".".utf8) : Array(target.bytes.prefix(max(1, last.startIndex - 1)))
        parent = try current.openDirectory(parentPath, followingLinks: true)
        name = Array(last)
        path = target
        existingDirectory = nil
    }

    /// The absolute path, without symlinks, of the directory that a stored directory becomes.
    func resolveDirectory() throws -> [UInt8] {
        guard let resolved = realpath("/proc/self/fd/\(parent.file.number)", nil) else {
            throw IOError.current("resolve", parent.file.path)
        }
        defer { free(resolved) }
        let names = RawPath(cString: resolved).bytes.split(separator: UInt8(ascii: "/"))
        return (names + (existingDirectory == nil ? [name[...]] : []))
            .flatMap { [UInt8(ascii: "/")] + $0 }
    }

    /// For a local path that leads through the existing output directory, the rest, with a leading slash.
    package func remainder(of local: RawPath) -> RawPath? {
        // A path that cannot be examined leads nowhere.
        guard existingDirectory != nil, let own = try? parent.file.loadStatus() else { return nil }
        return local.remainder(after: own)
    }

    /// Opens the directory that a stored directory has become.
    func openDirectory() throws -> Directory {
        try existingDirectory == nil ? parent.openDirectory(name) : parent
    }
}
