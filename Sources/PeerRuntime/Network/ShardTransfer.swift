import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// One attempt to store a shard file under a reservation.
package struct ShardTransfer: Equatable, Sendable {
    /// The part of a stream that one request carries.
    package struct Continuation: Equatable, Sendable {
        /// The header of the interim responses in which the receiver confirms its offset.
        package static let offsetHeader = "Stream-Offset"

        /// The position of the request's first byte in the stream.
        package let offset: Int
        /// The receiver confirms `offset`, and then each time that it has taken this many bytes.
        package let confirmationByteCount: Int

        package init(offset: Int, confirmationByteCount: Int) {
            self.offset = offset
            self.confirmationByteCount = confirmationByteCount
        }
    }

    package let upload: UploadID
    package let number: Int
    package let framing: ShardFraming
    package let allocationVersion: Int
    /// Increases with each transfer of a coordinator.
    package let attempt: UInt64
    /// The receiver applies the log up to this index before it looks for the reservation.
    package let minimumIndex: LogIndex
    /// Set if the same attempt can continue on another connection. Since cluster version 11.
    package var continuation: Continuation?

    package init(
        upload: UploadID, number: Int, framing: ShardFraming, allocationVersion: Int,
        attempt: UInt64, minimumIndex: LogIndex
    ) {
        self.upload = upload
        self.number = number
        self.framing = framing
        self.allocationVersion = allocationVersion
        self.attempt = attempt
        self.minimumIndex = minimumIndex
    }

    /// The only attempt to send a sealed shard as a CARv1.
    package init(
        upload: UploadID, number: Int, shard: CID, blockCount: Int, allocationVersion: Int,
        minimumIndex: LogIndex
    ) {
        self.init(
            upload: upload, number: number, framing: .archive(shard: shard, blockCount: blockCount),
            allocationVersion: allocationVersion, attempt: 0, minimumIndex: minimumIndex)
    }
}
