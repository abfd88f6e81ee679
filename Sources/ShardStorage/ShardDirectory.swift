import Multiformats
import PosixIO

/// The shard files of a data directory that no daemon is using. The operator may have collected
/// them from several peers, whose serial numbers overlap.
package struct ShardDirectory {
    package private(set) var paths: [ShardCopyID: String] = [:]
    /// Further files with the shard and generation of one in `paths`.
    package private(set) var duplicates: [String] = []
    private let directory: String
    private var nextSerial: UInt32 = 0

    /// Gives every file a distinct serial number, and discards the block catalogue, which refers
    /// to files by these numbers. The daemon recreates it at its next start.
    package init(renumbering dataDirectory: String) throws {
        directory = dataDirectory + "/shards"
        try FileSystem.makeDirectory(directory)
        try FileSystem.removeTree(dataDirectory + "/catalogue")
        try FileSystem.synchronizeDirectory(dataDirectory)
        let names = try Directory(directory).loadNames()
            .map { String(decoding: $0, as: UTF8.self) }.sorted()
            .compactMap { ShardFileName(parsing: $0) }
        nextSerial = names.map { $0.serial + 1 }.max() ?? 0
        var serials: Set<UInt32> = []
        for name in names {
            let path = directory + "/" + name.text
            if paths[name.copy] != nil {
                duplicates.append(path)
            } else if serials.insert(name.serial).inserted {
                paths[name.copy] = path
            } else {
                try add(path, as: name.copy)
            }
        }
        try FileSystem.synchronizeDirectory(directory)
    }

    /// Moves a complete shard file into the directory. `synchronize` makes that durable.
    package mutating func add(_ source: String, as copy: ShardCopyID) throws {
        let path = directory + "/" + ShardFileName(copy: copy, serial: nextSerial).text
        try FileSystem.rename(source, to: path)
        paths[copy] = path
        nextSerial += 1
    }

    package func synchronize() throws { try FileSystem.synchronizeDirectory(directory) }

    /// Durably moves files of this directory to another folder on the same disk.
    package func move(_ files: [String], to folder: String) throws {
        for path in files {
            try FileSystem.rename(path, to: folder + path.dropFirst(directory.count))
        }
        try FileSystem.synchronizeDirectory(folder)
        try synchronize()
    }
}
