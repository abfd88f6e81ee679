import Multiformats
import Pinset
import ShardPlanner
import ShardStorage

/// One attempt to store a shard file under a reservation.
package struct ShardTransfer: Equatable, Sendable {
    package let upload: UploadID
    package let number: Int
    package let framing: ShardFraming
    package let allocationVersion: Int
    /// Increases with each transfer of a coordinator.
    package let attempt: UInt64
    /// The receiver applies the log up to this index before it looks for the reservation.
    package let minimumIndex: LogIndex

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
