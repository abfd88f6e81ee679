import Multiformats

@testable import Pinset

extension PinsetState {
    var unindexedLayoutCount: Int { unindexedLayouts.count }

    /// The shards of a root, followed by those retained for unreachable CAR blocks; `nil` if the
    /// root is not pinned.
    func allShards(ofRoot cid: CID) -> [ShardRecord]? {
        var seen: Set<CID> = []
        return root(cid)?.permanentLayouts.flatMap { shards(ofUpload: $0.upload) }
            .filter { seen.insert($0.description.cid).inserted }
    }
}
