import Foundation
import Multiformats
import Pinset
import PosixIO

/// The file `disk.id`, which identifies a disk. A path without it is a missing disk, never an empty
/// one, so that nothing is written below an unmounted mount point.
package struct DiskLabel: Equatable, Sendable {
    package static let fileName = "disk.id"
    /// Stands in for a corrupt label, which would make all files of the disk unreadable.
    package static let copyName = "disk.id.copy"

    /// The holder under which the state records the disk's files.
    package var id: PeerID
    package var storageID: StorageID
    /// The fingerprint of the cluster secret, or the peer ID of a standalone daemon.
    package var cluster: String
    /// The daemon that may serve the disk.
    package var owner: PeerID
    /// Increases whenever the owner changes.
    package var epoch: UInt64
    /// Set once the state lists the disk, so that a removed disk is not added again.
    package var isAttached: Bool
    /// The daemon whose place the owner takes when it attaches the disk.
    package var replaces: PeerID?

    package init(
        id: PeerID, storageID: StorageID, cluster: String, owner: PeerID, epoch: UInt64,
        isAttached: Bool = false
    ) {
        self.id = id
        self.storageID = storageID
        self.cluster = cluster
        self.owner = owner
        self.epoch = epoch
        self.isAttached = isAttached
    }

    /// - Returns: `nil` if the directory or its label does not exist.
    /// - Throws: `IOError` or `CorruptDiskLabel`.
    package static func load(from directory: String) throws -> DiskLabel? {
        let path = directory + "/" + fileName
        guard try FileSystem.loadStatus(path) != nil else { return nil }
        guard let label = try loadIfValid(path) ?? loadCopy(from: directory) else {
            throw CorruptDiskLabel(path: path)
        }
        return label
    }

    /// `nil` for a missing or corrupt copy.
    package static func loadCopy(from directory: String) throws -> DiskLabel? {
        try loadIfValid(directory + "/" + copyName)
    }

    /// Rewrites a label and its copy if they differ. The caller holds the disk's lock.
    package static func repair(in directory: String) throws {
        guard let label = try load(from: directory),
            try loadIfValid(directory + "/" + fileName) != loadCopy(from: directory)
        else { return }
        try label.save(to: directory)
    }

    private static func loadIfValid(_ path: String) throws -> DiskLabel? {
        guard try FileSystem.loadStatus(path) != nil else { return nil }
        let bytes = try FileSystem.loadFile(path, byteLimit: 1 << 16)
        // The parser's details do not change the remedy.
        guard let document = try? JSONDecoder().decode(Document.self, from: Data(bytes)),
            let id = try? PeerID(document.id), let owner = try? PeerID(document.owner),
            let storageID = StorageID(document.storageID), document.epoch < .max,
            document.checksum ?? document.expectedChecksum == document.expectedChecksum
        else { return nil }
        var label = DiskLabel(
            id: id, storageID: storageID, cluster: document.cluster, owner: owner,
            epoch: document.epoch, isAttached: document.isAttached)
        // Without it, the operator removes the former daemon.
        label.replaces = document.replaces.flatMap { try? PeerID($0) }
        return label
    }

    /// Writes the label atomically and durably into an existing directory.
    package func save(to directory: String) throws {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys]
        var document = Document(
            id: id.description, storageID: storageID.description, cluster: cluster,
            owner: owner.description, epoch: epoch, isAttached: isAttached,
            replaces: replaces?.description)
        document.checksum = document.expectedChecksum
        let bytes = Array(try encoder.encode(document)) + [0x0A]
        for name in [Self.fileName, Self.copyName] {
            try FileSystem.saveFile(directory + "/" + name, bytes)
        }
    }

    private struct Document: Codable {
        var id: String
        var storageID: String
        var cluster: String
        var owner: String
        var epoch: UInt64
        var isAttached: Bool
        var replaces: String?
        /// Releases up to 0.4.0 write none.
        var checksum: String?

        var expectedChecksum: String {
            let fields = [
                id, storageID, cluster, owner, "\(epoch)", "\(isAttached)", replaces ?? "",
            ]
            return Hexadecimal.text(
                FactFolder.checksum(of: Array(fields.joined(separator: " ").utf8)))
        }

        enum CodingKeys: String, CodingKey {
            case id, cluster, owner, epoch, replaces, checksum
            case storageID = "storage_id"
            case isAttached = "attached"
        }
    }
}

package struct CorruptDiskLabel: Error, CustomStringConvertible {
    package let path: String

    package var description: String {
        "\(path) and its copy are corrupt; `ingestd disks add` writes a new label and keeps the "
            + "files. Omit the disk from `ingestd init`, and add it afterwards"
    }
}
