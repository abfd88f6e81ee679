import Multiformats

/// Why a peer has taken one of its disks offline. A full disk is not a failure.
package struct DiskFailure: Equatable, Sendable {
    /// The raw values are stored, and appear in API responses.
    package enum Kind: String, CaseIterable, Sendable {
        case missing
        case readOnly = "read-only"
        case errors
        case hung
        /// The path holds another disk.
        case foreign
        /// The peer has not compared the disk's files with the state yet.
        case starting
    }

    /// The owner uses another disk at its path, and has found this one at no other path. Daemons
    /// compare the text, so it must not change.
    package static let replaced = DiskFailure(.foreign, detail: "a new disk has replaced it")

    package var kind: Kind
    package var detail: String

    package init(_ kind: Kind, detail: String = "") {
        self.kind = kind
        self.detail = detail
    }
}

/// Where a disk is attached (RFC 0030).
package struct DiskAttachment: Equatable, Sendable {
    /// The daemon that serves the disk.
    package var owner: PeerID
    package var path: String
    /// Rises whenever the disk changes its owner. A data directory has epoch 0.
    package var epoch: Int
    package var fault: DiskFailure?
}

/// What a peer reports of a disk that it has opened.
package struct DiskJoin: Equatable, Sendable {
    package var disk: PeerID
    package var storageID: StorageID
    package var capacityByteCount: Int
    package var attachment: DiskAttachment

    package init(
        disk: PeerID, owner: PeerID, storageID: StorageID, path: String, epoch: Int,
        capacityByteCount: Int, fault: DiskFailure? = nil
    ) {
        self.disk = disk
        self.storageID = storageID
        self.capacityByteCount = capacityByteCount
        attachment = DiskAttachment(owner: owner, path: path, epoch: epoch, fault: fault)
    }
}
