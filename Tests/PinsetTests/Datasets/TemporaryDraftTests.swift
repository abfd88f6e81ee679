import Testing

@testable import Pinset

struct TemporaryDraftTests {
    private var cluster = DatasetCluster(peers: "abc", version: 9)

    private func options(draft: String) throws -> UploadOptions {
        var options = try cluster.options(draft: draft)
        options.request?.isTemporary = true
        return options
    }

    /// With a lease of one minute.
    private func expired(afterSeconds seconds: UInt64) throws -> [String] {
        let last = try #require(cluster.state.allDrafts.map(\.updatedAt).max())
        let now = LogTime(millisecondsSinceEpoch: last.millisecondsSinceEpoch + seconds * 1000)
        return cluster.state.expiredDrafts(lease: .seconds(60), at: now).map(\.id.name)
    }

    @Test mutating func onlyAnIdleTemporaryDraftExpires() throws {
        try cluster.write("kept", to: "permanent")
        let id = try cluster.begin("first", with: options(draft: "job"))
        try cluster.finishWrite(id)
        try cluster.check()
        #expect(try expired(afterSeconds: 59) == [])
        #expect(try expired(afterSeconds: 60) == ["job"])
        for draft in cluster.state.allDrafts { #expect(try Draft(wire: draft.wire) == draft) }
    }

    @Test mutating func anOpenUploadKeepsItsDraft() throws {
        let first = try cluster.begin("first", with: options(draft: "job"))
        try cluster.finishWrite(first)
        let long = try cluster.begin("long", with: options(draft: "job"))
        #expect(try expired(afterSeconds: 3600) == [])
        try cluster.run(.abortUpload(long, reason: "its lease has expired"))
        #expect(try expired(afterSeconds: 3600) == ["job"])
    }

    @Test mutating func anEarlierClusterVersionRefusesATemporaryDraft() throws {
        cluster = DatasetCluster(peers: "abc", version: 8)
        let options = try options(draft: "job")
        #expect(throws: Refusal.badArgument("the command requires cluster version 9")) {
            try cluster.begin("first", with: options)
        }
    }
}
