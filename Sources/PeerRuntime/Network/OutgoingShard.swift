import Pinset
import ShardPlanner
import ShardStorage

/// A shard on its way to peers.
package struct OutgoingShard: Sendable {
    package let upload: UploadID
    package let number: Int
    package let description: ShardDescription
    package let file: ShardFile

    package init(
        upload: UploadID, number: Int, description: ShardDescription, file: ShardFile
    ) {
        self.upload = upload
        self.number = number
        self.description = description
        self.file = file
    }
}
