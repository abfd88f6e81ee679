import Foundation
import Multiformats
import Pinset
import ShardPlanner

/// A peer's word, under its own key, that a shard of an upload is durable on its disk.
package struct SignedReceipt: Codable, Sendable {
    package let shard: String
    package let upload: String
    package let number: Int
    package let peer: String
    package let storage: String
    package let generation: Int
    package let fileBytes: Int
    /// Base64 of the Ed25519 signature.
    package let signature: String
    /// It has not left this process, and needs no signature. It is never encoded.
    private var isLocal = false

    package enum CodingKeys: String, CodingKey {
        case shard, upload, number, peer, storage, generation, signature
        case fileBytes = "file_bytes"
    }

    /// - Parameter identity: `nil` for a file that this daemon has sent to one of its own holders.
    package init(
        _ receipt: Receipt, shard: CID, upload: UploadID, number: Int, identity: PeerIdentity?
    ) throws {
        self.shard = shard.description
        self.upload = upload.description
        self.number = number
        peer = receipt.peer.description
        storage = receipt.storageID.description
        generation = receipt.generation
        fileBytes = receipt.fileByteCount
        let message = Self.message(receipt, shard: shard, upload: upload, number: number)
        signature = Data(try identity?.sign(message, for: .receipt) ?? []).base64EncodedString()
        isLocal = identity == nil
    }

    /// What the receipt proves.
    ///
    /// - Parameter owner: The daemon that serves `peer`, if that is a disk.
    /// - Throws: `PeerError.badReceipt` unless that peer signed it for this shard of this upload.
    package func verified(
        shard: CID, upload: UploadID, number: Int, from peer: PeerID, signedBy owner: PeerID? = nil
    ) throws -> Receipt {
        guard let storageID = StorageID(storage), generation >= 0, fileBytes >= 0,
            let signature = Data(base64Encoded: signature)
        else { throw PeerError.badReceipt(peer, "it is malformed") }
        guard self.shard == "\(shard)", self.upload == "\(upload)", self.number == number,
            self.peer == "\(peer)"
        else { throw PeerError.badReceipt(peer, "it is for another shard") }
        let receipt = Receipt(
            peer: peer, storageID: storageID, generation: generation, fileByteCount: fileBytes)
        if isLocal { return receipt }
        let message = Self.message(receipt, shard: shard, upload: upload, number: number)
        guard (owner ?? peer).signed(message, for: .receipt, signature: Array(signature)) else {
            throw PeerError.badReceipt(peer, "its signature does not match this shard")
        }
        return receipt
    }

    private static func message(
        _ receipt: Receipt, shard: CID, upload: UploadID, number: Int
    ) -> [UInt8] {
        let fields = [
            "\(shard)", "\(upload)", "\(number)", "\(receipt.peer)", "\(receipt.storageID)",
            "\(receipt.generation)", "\(receipt.fileByteCount)",
        ]
        return Array(fields.joined(separator: "\n").utf8)
    }
}
