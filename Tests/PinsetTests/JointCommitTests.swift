import ShardPlanner
import Testing

@testable import Pinset

struct JointCommitTests {
    /// Opens the uploads of a CAR with the roots "first", "second" and "third".
    private func prepare(in cluster: inout DatasetCluster, base: UploadID? = nil) throws
        -> [RootCommit]
    {
        let first = try cluster.open(base: base, named: "")
        try cluster.fill(first, ["s", "t"], reusing: base == nil ? [] : ["old"])
        let commit = try cluster.makeCommit(first, as: "first", hasExtraBlocks: true)
        var commits = [RootCommit(upload: first, commit: commit)]
        for (root, shard) in [("second", "s"), ("third", "t")] {
            let id = try cluster.open(base: first, named: root == "second" ? "dataset" : "")
            try cluster.fill(id, [], reusing: [shard])
            commits.append(RootCommit(upload: id, commit: try cluster.makeCommit(id, as: root)))
        }
        return commits
    }

    /// Upload IDs, which decide the order of the commits, depend on the log index.
    @Test(arguments: 0..<12)
    func allRootsArePinnedWhenOneReplacesTheBase(padding: Int) throws {
        var cluster = DatasetCluster(peers: "a")
        for _ in 0..<padding { try cluster.run(.releaseShards) }
        let commits = try prepare(in: &cluster, base: cluster.add("second", ["old", "unused"]))
        try cluster.run(.commitUploads(commits))
        try cluster.check()
        for item in commits { #expect(cluster.state.root(item.commit.root)?.upload == item.upload) }
        #expect(cluster.state.openUploadCount == 0)
        // The replaced layout stays until the new one has been read.
        #expect(cluster.stores(["s", "t", "old", "unused"]))
    }

    @Test(arguments: 0..<3)
    func anAbortedUploadRefusesAllCommits(position: Int) throws {
        var cluster = DatasetCluster(peers: "a")
        var commits = try prepare(in: &cluster)
        let aborted = commits[position].upload
        try cluster.run(.abortUpload(aborted, reason: "cancelled"))
        #expect(throws: Refusal.uploadEnded(aborted, committed: false)) {
            try cluster.run(.commitUploads(commits))
        }
        #expect(cluster.state.roots.isEmpty)
        commits.remove(at: position)
        for item in commits { try cluster.run(.abortUpload(item.upload, reason: "failed")) }
        try cluster.check()
        #expect(cluster.state.shardCount == 0)
    }

    @Test func repeatedUploadsAndRootsAreRefused() throws {
        var cluster = DatasetCluster(peers: "a")
        let commits = try prepare(in: &cluster)
        var (sameRoot, sameUpload) = (commits[1], commits[0])
        sameRoot.commit.root = commits[0].commit.root
        sameUpload.commit.root = commits[1].commit.root
        for invalid in [[], [commits[0], sameRoot], [commits[0], sameUpload]] {
            #expect(throws: Refusal.self) { try cluster.run(.commitUploads(invalid)) }
        }
        #expect(cluster.state.roots.isEmpty)
    }

    @Test func sharedShardsCountOnceAgainstTheQuotaBeforeTheCommit() throws {
        var cluster = DatasetCluster(peers: "a")
        let first = try prepare(in: &cluster)[0].upload
        #expect(cluster.state.charge(ofOwner: "alice", besides: first).blockByteCount == 0)
        #expect(cluster.state.charge(ofOwner: "alice").blockByteCount == 200_000)
    }
}
