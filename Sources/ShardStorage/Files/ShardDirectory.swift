import Multiformats
import Pinset
import PosixIO

/// The shard files of a data directory that no daemon is using. The operator may have collected
/// them from several peers, whose serial numbers overlap.
package struct ShardDirectory: Sendable {
    package struct File: Equatable, Sendable {
        package let copy: ShardCopyID
        package let path: String
        let serial: UInt32

        /// Reads the entire file.
        ///
        /// - Returns: The damage, or `nil` if the file is intact.
        /// - Throws: An error that says nothing about the file's content, such as a permission.
        package func findDamage(_ description: ShardDescription) throws -> String? {
            do {
                let inspection = try ShardInspection(
                    ShardFile(path: path, copy: copy, serial: serial), description)
                while try inspection.advance() > 0 {}
                return nil
            } catch let error as ShardFileError {
                return error.description
            } catch let error as IOError where error.isDamage {
                return error.description
            }
        }
    }

    /// The files of each shard or fragment.
    package private(set) var files: [CID: [File]] = [:]
    /// The paths of the files that `keepOnly` has rejected.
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
        let names = try Self.names(in: directory)
        nextSerial = names.map { $0.serial + 1 }.max() ?? 0
        var serials: Set<UInt32> = []
        for name in names {
            if serials.insert(name.serial).inserted {
                insert(name)
            } else {
                try add(directory + "/" + name.text, as: name.copy)
            }
        }
        try FileSystem.synchronizeDirectory(directory)
    }

    private static func names(in folder: String) throws -> [ShardFileName] {
        try FileSystem.loadNames(ifPresent: folder).compactMap { ShardFileName(parsing: $0) }
    }

    @discardableResult
    private mutating func insert(_ name: ShardFileName) -> File {
        let file = File(copy: name.copy, path: directory + "/" + name.text, serial: name.serial)
        files[name.copy.shard, default: []].append(file)
        return file
    }

    /// Moves a complete shard file into the directory. `synchronize` makes that durable.
    @discardableResult
    package mutating func add(_ source: String, as copy: ShardCopyID) throws -> File {
        let name = ShardFileName(copy: copy, serial: nextSerial)
        try FileSystem.rename(source, to: directory + "/" + name.text)
        nextSerial += 1
        return insert(name)
    }

    /// Moves in all shard files of another peer's folder.
    package mutating func addAll(in folder: String) throws {
        for name in try Self.names(in: folder) { try add(folder + "/" + name.text, as: name.copy) }
        try synchronize()
    }

    /// Turns the other files of the same shard into `duplicates`.
    package mutating func keepOnly(_ file: File) {
        let previous = files.updateValue([file], forKey: file.copy.shard) ?? []
        duplicates += previous.filter { $0 != file }.map(\.path)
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
