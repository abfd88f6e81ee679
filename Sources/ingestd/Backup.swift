import ArgumentParser
import EtcdSupervisor
import Multiformats
import PeerRuntime
import Pinset
import PosixIO
import Recovery

/// What cannot be made again from shards or by other peers, or only with much work.
enum Backup {
    /// Secrets among them: copies are for their owner alone.
    static let files =
        [
            PeerIdentity.fileName, StorageID.fileName, "ingestd.yaml", ClusterFile.name,
            "cluster.secret", NoShardsMarker.fileName, AdoptionFiles.nameFile,
        ] + APICredentials.fileNames

    /// Copies it to a new folder, which comes as a whole. The daemon may run meanwhile.
    static func save(_ directory: String, to folder: String) throws {
        let unfinished = folder + FileSystem.unfinishedSuffix
        try FileSystem.removeTree(unfinished)
        do {
            try FileSystem.makeDirectory(unfinished, permissions: 0o700)
            for name in files { _ = try copy(name, from: directory, to: unfinished) }
            try StateFiles(in: directory).copy(to: StateFiles(in: unfinished))
            try FileSystem.synchronizeDirectory(unfinished)
            try FileSystem.rename(unfinished, to: folder)
        } catch {
            // The disk may be full, and this takes the room of the next one.
            try FileSystem.removeTree(unfinished)
            throw error
        }
        try FileSystem.synchronizeDirectory(FileSystem.directory(of: folder))
    }

    /// The backup that an operator means: `folder` itself, or the newest in `backup.directory`.
    ///
    /// - Parameter peers: If not empty, only their backups qualify. `nil` accepts those of any peer.
    static func find(in folder: String, of peers: Set<PeerID>?) throws -> String {
        func status(_ path: String) throws -> FileStatus? {
            guard try FileSystem.loadStatus(path)?.kind == .directory else { return nil }
            return try FileSystem.loadStatus("\(path)/\(PeerIdentity.fileName)")
        }
        guard try FileSystem.loadStatus(folder)?.kind == .directory, try status(folder) == nil
        else { return folder }
        var newest: [PeerID: (seconds: Int64, path: String)] = [:]
        for name in try FileSystem.loadNames(ifPresent: folder)
        where !name.hasSuffix(FileSystem.unfinishedSuffix) {
            let path = "\(folder)/\(name)"
            guard let seconds = try status(path)?.modifiedSeconds else { continue }
            let peer = try PeerIdentity.load(from: path).peer
            if newest[peer].map({ $0 < (seconds, path) }) ?? true { newest[peer] = (seconds, path) }
        }
        let own = newest.filter { peers?.isEmpty != false || peers?.contains($0.key) == true }
            .values.sorted(by: <)
        guard let path = own.last?.path, peers == nil || own.count == 1 else {
            if newest.isEmpty { return folder }
            throw ValidationError(
                "\(folder) has backups of other or several servers; name one of this server. The newest are "
                    + newest.values.map(\.path).sorted().joined(separator: ", "))
        }
        print("using the backup \(path)")
        return path
    }

    /// - Returns: Whether there is such a file.
    static func copy(_ name: String, from source: String, to target: String) throws -> Bool {
        guard try FileSystem.loadStatus("\(source)/\(name)") != nil else { return false }
        try FileSystem.saveFile(
            "\(target)/\(name)", try FileSystem.loadFile("\(source)/\(name)"), permissions: 0o600)
        return true
    }
}
