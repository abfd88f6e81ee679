import ClusterCore
import PosixIO

/// The file `removed`, which keeps a removed peer from rejoining when a supervisor restarts it.
struct RemovalMarker {
    private let path: String

    init(in directory: String) {
        path = directory + "/removed"
    }

    var exists: Bool {
        get throws { try FileSystem.loadStatus(path) != nil }
    }

    var explanation: String {
        "this server was removed from its cluster and does not start; disable its service, or delete "
            + "\(path) to rejoin as a new member with the existing shards"
    }

    func save() throws {
        try FileSystem.saveFile(path, Array((explanation + "\n").utf8))
        // Deleting this file is then enough to rejoin.
        try MembershipMarker(in: FileSystem.directory(of: path)).remove()
    }
}
