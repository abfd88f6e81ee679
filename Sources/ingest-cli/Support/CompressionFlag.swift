import ArgumentParser
import IngestAPI
import ShardPlanner

struct CompressionFlag: ParsableArguments {
    @Flag(
        inversion: .prefixedNo,
        help: """
            Store shards compressed; CIDs do not change. This sets the dataset's policy, and its \
            versions are converted in the background. Default: the dataset's, or cluster.compress.
            """)
    var compress: Bool?

    var queryItems: [QueryItem] { [QueryItem](nonEmpty: ["compress": compress?.description]) }
}

extension CompressedSizes {
    /// Such as `1.0 GiB compressed to 256.0 MiB (25%)`.
    var text: String {
        let sizes = [uncompressedBytes, compressedBytes].map {
            ByteCountText.text(Int(clamping: $0))
        }
        let change = "\(sizes[0]) compressed to \(sizes[1])"
        guard uncompressedBytes > 0 else { return change }
        let percent = (100 * Double(compressedBytes) / Double(uncompressedBytes)).rounded()
        return "\(change) (\(Int(min(percent, 1e9)))%)"
    }
}
