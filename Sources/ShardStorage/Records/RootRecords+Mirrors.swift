import Pinset
import PosixIO
import ShardPlanner

extension RootRecords {
    /// Whether disks have had copies of the records of this data directory.
    package static func hasMirrors(dataDirectory: String) throws -> Bool {
        try RecordFolder(in: dataDirectory).loadManifest() != nil
    }

    /// Reads the records of a data directory or a disk, one at a time.
    ///
    /// - Parameter body: Receives the path of each file, and `nil` if it is corrupt.
    package static func forEach(
        in directory: String, _ body: (String, RootRecordFile?) throws -> Void
    ) throws {
        let folder = RecordFolder(in: directory)
        for name in try FileSystem.loadNames(ifPresent: folder.path)
        where name.hasSuffix(RecordFolder.suffix) && UploadID(name.prefix { $0 != "." }) != nil {
            let path = folder.path + "/" + name
            do {
                try body(path, try RecordFolder.loadIfValid(at: path))
            } catch let error as IOError where error.isDamage {
                try body(path, nil)
            }
        }
    }

    /// Keeps a record in `unknown/roots`, where a recovery finds it.
    package static func keep(_ file: RootRecordFile, in directory: String) throws {
        guard let path = try RecordFolder(in: directory).keptPath(for: file) else { return }
        try FileSystem.saveFile(path, file.encoded)
    }

    /// The highest position among the records of a disk that the data directory lacks.
    package func newestSequence(onlyOn disk: String) throws -> LogIndex? {
        let folder = RecordFolder(in: disk)
        // The mirrors replace a record that cannot be read.
        return try folder.loadIDs().subtracting(uploads).compactMap {
            try? folder.loadIfValid($0)?.sequence
        }.max()
    }
}
