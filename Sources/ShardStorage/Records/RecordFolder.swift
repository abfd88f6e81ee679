import Foundation
import Multiformats
import Pinset
import PosixIO
import ShardPlanner

/// The file `roots.json`, which says which disks have complete copies of the root records.
struct MirrorManifest: Equatable, Sendable {
    /// Increases with every change.
    var epoch: UInt64 = 0
    /// The number of mirrors wanted. It never decreases.
    var strength = 1
    /// The disks that have received every change.
    var current: Set<PeerID> = []
}

/// The folder `roots` of a data directory or a disk. Its functions block.
struct RecordFolder: Sendable {
    static let suffix = ".car"

    private let top: String
    private let journal: DiskJournal?

    /// - Parameter journal: `nil` if no daemon uses the directory, and its journal has been replayed.
    init(in directory: String, journal: DiskJournal? = nil) {
        top = directory
        self.journal = journal
    }

    var path: String { top + "/roots" }

    func path(of id: UploadID) -> String { path + "/\(id)" + Self.suffix }

    /// `nil` for the name of any other file.
    static func upload(named name: String) -> UploadID? {
        name.hasSuffix(suffix) ? UploadID(name.dropLast(suffix.count)) : nil
    }

    func loadIDs() throws -> Set<UploadID> {
        Set(try FileSystem.loadNames(ifPresent: path).compactMap(Self.upload(named:)))
    }

    func loadBytes(_ id: UploadID) throws -> [UInt8]? { try Self.loadBytes(at: path(of: id)) }

    private static func loadBytes(at path: String) throws -> [UInt8]? {
        do {
            return try FileSystem.loadFile(path, byteLimit: RootRecordFile.byteLimit)
        } catch  where error.isNotFound {
            return nil
        }
    }

    /// `nil` for a missing or corrupt record.
    func loadIfValid(_ id: UploadID) throws -> RootRecordFile? {
        try Self.loadIfValid(at: path(of: id))
    }

    static func loadIfValid(at path: String) throws -> RootRecordFile? {
        try loadBytes(at: path).flatMap { try? RootRecordFile(decoding: $0) }
    }

    func save(_ bytes: [UInt8], as id: UploadID) throws { try save([(id, bytes)]) }

    func save(_ records: [(id: UploadID, bytes: [UInt8])]) throws {
        let files = records.map { (path: path(of: $0.id), contents: $0.bytes) }
        if let journal { return try journal.save(files) }
        for file in files { try FileSystem.saveFile(file.path, file.contents) }
    }

    func remove(_ id: UploadID) throws {
        if let journal { return try journal.remove(path(of: id)) }
        try FileSystem.removeFile(path(of: id))
    }

    /// Call it before renaming or linking a record.
    func release(_ id: UploadID) throws { try journal?.release(path(of: id)) }

    /// Deletes a record that the data directory lacks, or keeps it if its origin is in doubt.
    func discard(_ id: UploadID, isOwn: Bool) throws {
        if !isOwn { try setAside(id, ifNewerThan: nil) }
        try remove(id)
    }

    /// Moves a record to `unknown/roots`, where a recovery can find it.
    func setAside(_ id: UploadID, ifNewerThan other: RootRecordFile?) throws {
        guard let file = try loadIfValid(id), other.map({ $0.sequence < file.sequence }) ?? true
        else { return }
        guard let target = try keptPath(for: file) else { return }
        try release(id)
        try FileSystem.rename(path(of: id), to: target)
        try FileSystem.synchronizeDirectory(keptFolder)
    }

    var keptFolder: String { top + "/unknown/roots" }

    /// Where `unknown/roots` keeps a record; `nil` if it has this copy or a later one of its epoch.
    /// A copy from another epoch does not replace it, because that epoch may not have seen it.
    func keptPath(for file: RootRecordFile) throws -> String? {
        for folder in [top + "/unknown", keptFolder] { try FileSystem.makeDirectory(folder) }
        let stem = "\(keptFolder)/\(file.upload)"
        for path in [stem + Self.suffix, "\(stem).\(file.sequence.epoch)" + Self.suffix] {
            guard let kept = try Self.loadIfValid(at: path) else { return path }
            guard kept.sequence.epoch == file.sequence.epoch else { continue }
            return kept.sequence < file.sequence ? path : nil
        }
        return nil
    }

    // MARK: The manifest

    private struct Document: Codable {
        var epoch: UInt64
        var strength: Int
        var current: [String]
    }

    private static let manifestName = "roots.json"

    private var manifestPath: String { top + "/" + Self.manifestName }

    /// `nil` also for a corrupt file: every mirror has another copy.
    func loadManifest() throws -> MirrorManifest? {
        guard try FileSystem.loadStatus(manifestPath) != nil else { return nil }
        let bytes = Data(try FileSystem.loadFile(manifestPath))
        guard let document = try? JSONDecoder().decode(Document.self, from: bytes),
            let current = try? document.current.map({ try PeerID($0) }), document.epoch < 1 << 62
        else { return nil }
        return MirrorManifest(
            epoch: document.epoch, strength: max(1, document.strength), current: Set(current))
    }

    /// Also creates the folder, but never below the mount point of a missing disk.
    func save(_ manifest: MirrorManifest) throws {
        if try FileSystem.loadStatus(path) == nil {
            _ = try FileDescriptor(top + "/" + DiskLabel.fileName, for: .read)
            try FileSystem.makeDirectory(path)
        } else if try loadManifest() == manifest {
            return
        }
        let document = Document(
            epoch: manifest.epoch, strength: manifest.strength,
            current: manifest.current.sorted().map(\.description))
        // A path through the folder stops resolving if the disk is unmounted after the check above.
        try FileSystem.saveFile(
            path + "/../" + Self.manifestName, Array(try JSONEncoder().encode(document)))
    }
}
