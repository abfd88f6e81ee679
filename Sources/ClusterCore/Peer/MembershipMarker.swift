import PosixIO

/// The file `joined`, by which a peer that the state does not list tells that it has been removed.
package struct MembershipMarker: Sendable {
    private let path: String

    package init(in directory: String) {
        path = directory + "/joined"
    }

    var exists: Bool {
        get throws { try FileSystem.loadStatus(path) != nil }
    }

    func save() throws {
        if try !exists { try FileSystem.saveFile(path, []) }
    }

    /// Lets the peer join as a new member.
    package func remove() throws {
        try FileSystem.removeFile(path)
        try FileSystem.synchronizeDirectory(FileSystem.directory(of: path))
    }
}
