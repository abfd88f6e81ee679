import Foundation
import IngestAPI
import Multiformats
import PeerRuntime
import PeerTransport
import Pinset
import PosixIO
import ShardStorage

/// Makes a directory a disk of a daemon: an empty one, a disk of the same cluster, or the data
/// directory of a stopped member. Creating the value checks everything, and `apply` writes the label.
struct DiskAddition {
    enum Occasion {
        /// `init`, which creates missing directories.
        case creation
        /// `init --adopt`, which takes only disks.
        case adoption
        case addition
    }

    let path: String
    private var label: DiskLabel
    /// What `apply` prints after the path.
    private var report: String
    /// Keeps a daemon out of a directory that has data; `nil` for a new disk.
    private var lock: DirectoryLock?
    private var relabelling: DiskRelabelling?

    var hasData: Bool { lock != nil }

    /// Checks all paths before any is changed.
    static func plan(_ given: [String], for owner: DiskOwner, as occasion: Occasion = .addition)
        throws -> [DiskAddition]
    {
        var additions: [DiskAddition] = []
        for text in given {
            let path = try absolutePath(text)
            let others = owner.paths.filter { $0 != path } + additions.map(\.path)
            try checkPlace(of: path, besides: [owner.dataDirectory] + others)
            let found = occasion == .addition ? nil : try DiskLabel.load(from: path)
            if occasion == .adoption, found == nil { throw RebuildDiskError.noLabel(path) }
            if occasion == .addition, try FileSystem.loadStatus(path) == nil {
                throw DiskError.doesNotExist(path)
            }
            var addition = try DiskAddition(path, for: owner)
            if occasion == .adoption { addition.label.replaces = found?.replaces ?? found?.owner }
            // A disk that has failed has no label to compare.
            let twin = others.first { (try? DiskLabel.load(from: $0))?.id == addition.label.id }
            if let twin { throw DiskError.sameDisk(path, as: twin) }
            additions.append(addition)
        }
        return additions
    }

    static func absolutePath(_ text: String) throws -> String {
        let path = DiskList.absolute(text)
        guard !text.isEmpty, !path.contains(","), TextFile.trimmed(path) == path,
            !path.unicodeScalars.contains(where: { $0.properties.generalCategory == .control })
        else { throw DiskError.invalidPath(text) }
        return path
    }

    /// - Parameter files: The owner of the data directory.
    func apply(as files: FileOwner) throws {
        try Self.makeDirectory(path, as: files)
        try relabelling?.setFilesAsideIfUnknown(at: path)
        try files.assign(FileSystem.resolved(path), recursively: lock != nil)
        try label.save(to: path)
        for name in [DiskLabel.fileName, DiskLabel.copyName] { try files.assign(path + "/" + name) }
        print("disk \(path): \(report)")
    }

    private init(_ path: String, for owner: DiskOwner) throws {
        self.path = path
        let known: DiskLabel?
        do {
            // The label of a disk with data may have been deleted.
            known =
                try DiskLabel.load(from: path)
                ?? Self.usedFolder(in: path).flatMap { _ in try DiskLabel.loadCopy(from: path) }
        } catch is CorruptDiskLabel {
            lock = try Self.lock(path)
            let replacement = try DiskRelabelling(path, for: owner)
            (relabelling, label, report) = (replacement, replacement.label, replacement.report)
            return
        }
        if let found = known, try !Self.isLeftover(found, at: path, owner) {
            let isOwn = found.owner == owner.peer
            // A disk that was absent when its standalone daemon was converted has the previous name.
            guard found.cluster == owner.cluster || found.isStandalone && isOwn else {
                throw DiskError.otherCluster(path, found)
            }
            let isListed = isOwn && owner.paths.contains(path)
            if isListed, !found.isAttached { throw DiskError.alreadyListed(path) }
            do { lock = try Self.lock(path) } catch DiskError.inUse where isListed {
                throw DiskError.alreadyListed(path)
            }
            label = DiskLabel(
                id: found.id, storageID: found.storageID, cluster: owner.cluster, owner: owner.peer,
                epoch: found.epoch + (isOwn ? 0 : 1))
            report = "\(label.id), " + (isOwn ? "added again" : "moved from server \(found.owner)")
        } else if try FileSystem.loadStatus(path + "/" + PeerIdentity.fileName) != nil {
            lock = try Self.lock(path)
            let daemon = try MergedDaemon(at: path, into: owner)
            label = DiskLabel(
                id: daemon.peer, storageID: try StorageID.load(from: path), cluster: owner.cluster,
                owner: owner.peer, epoch: 1)
            report = "\(label.id), merged; its daemon no longer starts, so disable its service"
            report += daemon.notes.map { "\nnote: " + $0 }.joined()
        } else {
            if let folder = try Self.usedFolder(in: path) {
                throw DiskError.foreignFiles(path, folder: folder)
            }
            label = DiskLabel(
                id: PeerIdentity().peer, storageID: .random(), cluster: owner.cluster,
                owner: owner.peer, epoch: 1)
            report = "\(label.id), new"
        }
    }

    /// The daemon must be able to pass through the private parents that root creates for it.
    private static func makeDirectory(_ path: String, as files: FileOwner) throws {
        guard try FileSystem.loadStatus(path) == nil else { return }
        try makeDirectory(FileSystem.directory(of: path), as: files)
        try FileSystem.makeDirectory(path, permissions: 0o700)
        try files.assign(path)
    }

    static func lock(_ path: String) throws -> DirectoryLock {
        do throws(DirectoryLockError) {
            return try DirectoryLock(path)
        } catch {
            guard case .held = error else { throw error }
            throw DiskError.inUse(path, cause: error.description)
        }
    }

    /// Whether an interrupted `init` of this data directory wrote the label, for an identity that
    /// it never saved.
    private static func isLeftover(_ label: DiskLabel, at path: String, _ owner: DiskOwner) throws
        -> Bool
    {
        try !label.isAttached && owner.paths.contains(path) && usedFolder(in: path) == nil
            && FileSystem.loadStatus(path + "/" + PeerIdentity.fileName) == nil
            && FileSystem.loadStatus(owner.dataDirectory + "/" + PeerIdentity.fileName) == nil
    }

    /// The daemon would delete or move what it finds in these folders.
    private static func usedFolder(in path: String) throws -> String? {
        try ["shards", "staging", "received", "roots"].first {
            try !FileSystem.loadNames(ifPresent: "\(path)/\($0)").isEmpty
        }
    }

    static func checkPlace(of path: String, besides others: [String]) throws {
        let real = FileSystem.resolved(path)
        if let other = others.first(where: {
            DiskList.overlap(path, DiskList.absolute($0))
                || DiskList.overlap(real, FileSystem.resolved($0))
        }) {
            throw DiskError.overlaps(path, other)
        }
        var existing = real
        while try FileSystem.loadStatus(existing) == nil {
            existing = FileSystem.directory(of: existing)
        }
        guard try FileSystem.loadStatus(existing)?.kind == .directory else {
            throw DiskError.notADirectory(existing)
        }
        guard access(existing, R_OK | W_OK | X_OK) == 0 else {
            throw DiskError.notWritable(existing)
        }
        var parent = real
        while parent != "/" {
            parent = FileSystem.directory(of: parent)
            for name in [DiskLabel.fileName, StorageID.fileName]
            where try FileSystem.loadStatus("\(parent)/\(name)") != nil {
                throw DiskError.overlaps(path, parent)
            }
        }
    }
}
