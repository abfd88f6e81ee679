import PosixIO

/// The file `no-shards`, which `init --disk` creates: only the daemon's disks store shards.
struct NoShardsMarker {
    static let fileName = "no-shards"

    private let path: String

    init(in directory: String) {
        path = directory + "/" + Self.fileName
    }

    var exists: Bool {
        get throws { try FileSystem.loadStatus(path) != nil }
    }

    func save() throws {
        let text = "This data directory stores no shards; they are on the disks in storage.disks.\n"
        try FileSystem.saveFile(path, Array(text.utf8))
    }
}
