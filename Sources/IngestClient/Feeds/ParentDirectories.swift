import FileImport
import PosixIO

/// Opens the directories that hold the entries of a source, and keeps the last one open.
final class ParentDirectories {
    private let files: SettledFiles
    private var last: (location: [UInt8], directory: Directory)?

    init(of files: SettledFiles) { self.files = files }

    func parent(of path: SettledFiles.Path) throws -> Directory {
        let location = files.parentLocation(of: path)
        if let last, last.location == location { return last.directory }
        let directory: Directory
        if path.count == 1 {
            directory = try Directory.current.openDirectory(
                location.isEmpty ? Array(".".utf8) : location, followingLinks: true)
        } else {
            let top = try Directory.current.openDirectory(
                files.argument(of: path), followingLinks: true)
            directory = try top.openDirectory(path: path.dropFirst().dropLast())
        }
        last = (location, directory)
        return directory
    }
}
