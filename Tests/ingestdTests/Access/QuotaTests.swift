import IngestAPI
import Multiformats
import Pinset
import Testing

@testable import ingestd

@Suite(.serialized) struct QuotaTests {
    /// The smaller size stays in the journal, because it does not fill a chunk.
    @Test(arguments: [200_000, 900_000])
    func openUploadsCount(byteCount: Int) async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, quota: "1MiB")
            var replies: [InProcessAPI.Reply] = []
            for seed in UInt64(0)..<8 {
                let content = Team.content(byteCount, seed: seed)
                replies.append(try await team.send(.post, "/uploads", bytes: content))
            }
            #expect(replies[0].status == 201 && replies[7].isOverQuota)
            let uploads = try await api.send(.get, "/uploads").lines(UploadStatus.self)
            #expect(uploads.compactMap(\.offset).reduce(0, +) < 1_200_000)
        }
    }

    @Test func interleavedUploadsCanFillTheQuotaInSmallRequests() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, quota: "2MiB")
            let paths = [try await team.open(), try await team.open()]
            for offset in stride(from: 0, to: 900_000, by: 100_000) {
                for (seed, path) in paths.enumerated() {
                    let piece = Team.content(900_000, seed: UInt64(seed))[offset...].prefix(100_000)
                    let isLast = offset == 800_000
                    let reply = try await team.append(
                        Array(piece), to: path, at: offset, isLast: isLast)
                    #expect(reply.status == (isLast ? 200 : 204), "\(reply.text)")
                }
            }
        }
    }

    @Test func aSmallQuotaCanBeFilledExactly() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, quota: "1000")
            #expect(try await team.upload(Team.content(1000), "cid-version=1").status == 200)
            #expect(try await team.upload([1], "cid-version=1").isOverQuota)
        }
    }

    @Test func theIndexOfEachRootCounts() async throws {
        try await InProcessAPI.run { api in
            var archive = TestArchive()
            let leaf = try archive.raw("x")
            let padding = String(repeating: "n", count: 200)
            let shared = try archive.directory((1000..<1400).map { ("\(padding)\($0)", leaf) })
            let roots = try (0..<20).map { try archive.directory([("\($0)", shared)]) }
            let team = try await Team(api, quota: "512KiB")
            #expect(try await team.upload(archive.bytes(roots: roots), "format=car").isOverQuota)
            #expect(try await api.send(.get, "/uploads").body.isEmpty)
            let few = archive.bytes(roots: Array(roots.prefix(2)))
            #expect(try await team.upload(few, "format=car").status == 200)
        }
    }

    @Test func pinsWithoutBlocksCount() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, quota: "0")
            let query = "format=car&meta-note=" + String(repeating: "x", count: 16_000)
            let roots = try ["bafkqaalb", "bafkqaalc", "bafkqaald", "bafkqaale"].map { try CID($0) }
            #expect(try await team.upload(TestArchive().bytes(roots: roots), query).isOverQuota)
            var replies: [InProcessAPI.Reply] = []
            for root in roots {
                replies.append(try await team.upload(TestArchive().bytes(roots: [root]), query))
            }
            #expect(replies[0].status == 200 && replies[3].isOverQuota)
        }
    }

    @Test func shardFilesCount() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, quota: "2KiB")
            var archive = TestArchive()
            let leaves = try (10..<50).map { try archive.raw("\($0)") }
            let bytes = archive.bytes(roots: [leaves[0]])
            #expect(try await team.upload(bytes, "format=car&shard-size=3").isOverQuota)
            #expect(try await team.upload(bytes, "format=car").status == 200)
        }
    }

    @Test func onlyAnAdminRestoresAPinBeyondItsOwnersQuota() async throws {
        try await InProcessAPI.run { api in
            let (team, other) = (try await Team(api, quota: "100KiB"), try await Team(api))
            var roots: [String] = []
            for seed in UInt64(0)..<2 {
                let root = try await team.store(Team.content(90_000, seed: seed))
                #expect(try await api.send(.delete, "/pins/\(root)?keep-for=1h").status == 200)
                roots.append(root)
            }
            #expect(try await team.send(.post, "/pins/\(roots[0])").status == 200)
            #expect(try await team.send(.post, "/pins/\(roots[1])").isOverQuota)
            #expect(try await other.send(.post, "/pins/\(roots[1])").status == 404)
            #expect(try await api.send(.post, "/pins/\(roots[1])").status == 200)
        }
    }

    @Test func anOwnerBeyondItsQuotaCanRemoveFilesAndCommit() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, query: "name=lab&scopes=read,ingest,manage")
            _ = try await team.store(Team.content(2_000_000), "name=d&target=large")
            for path in ["a", "b", "c"] { _ = try await team.store([1], "name=d&target=\(path)") }
            _ = try await Team(api, query: "name=lab&scopes=read&quota=1MB")
            #expect(try await team.upload([2], "name=d&target=new").isOverQuota)
            for route in [
                "/edits/remove?path=a", "/edits/remove?path=b&draft=w", "/drafts/commit?draft=w",
            ] {
                let reply = try await team.send(.post, "\(route)&name=d")
                #expect(reply.status == 200, "\(reply.text)")
            }

            // Far beyond the quota, the owner must prune first.
            _ = try await Team(api, query: "name=lab&scopes=read&quota=1kB")
            #expect(try await team.send(.post, "/edits/remove?name=d&path=c").isOverQuota)
            #expect(try await team.send(.post, "/catalog/d/prune?keep-last=1").status == 200)
            #expect(try await team.send(.post, "/edits/remove?name=d&path=c").status == 200)
        }
    }

    @Test func automaticCommitsWaitWhileTheQuotaIsOverdrawn() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, query: "scopes=ingest&name=team")
            _ = try await team.store(Team.content(1_500_000), "name=d&target=a")
            _ = try await team.store([1], "name=d&target=b")
            #expect(try await team.upload([2], "name=d&target=c&draft=s3").status == 200)
            try await api.perform(.post, "/catalog/d?auto-commit=10m")
            for (quota, numbers) in [("1KiB", [1, 2]), ("1MiB", [1, 2, 3])] {
                _ = try await Team(api, query: "scopes=ingest&name=team&quota=\(quota)")
                try await api.runS3Workers(after: 601)
                #expect(try await api.versionNumbers(of: "d").sorted() == numbers)
            }
        }
    }

    @Test func undoWindowsAreUnlimitedByDefault() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, scopes: "ingest,manage", quota: "100KiB")
            for seed in UInt64(0)..<3 {
                _ = try await team.store(Team.content(90_000, seed: seed), "name=d\(seed)")
                let reply = try await team.send(.delete, "/catalog/d\(seed)?keep-for=720h")
                #expect(reply.status == 200, "\(reply.text)")
            }
        }
    }

    @Test(arguments: [2, 0])
    func removedDataHasAnAllowanceOfItsOwn(factor: Int) async throws {
        try await InProcessAPI.run(settings: "api:\n  removed-data-factor: \(factor)\n") { api in
            let team = try await Team(api, scopes: "ingest,manage", quota: "100KiB")
            _ = try await team.add(["a": "1", "b": "2"], "name=kept")
            for seed in UInt64(0)..<3 {
                _ = try await team.store(Team.content(90_000, seed: seed), "name=d\(seed)")
                #expect(
                    try await team.send(.delete, "/catalog/d\(seed)?keep-for=24h").status == 200)
            }
            let usage = try await team.send(.get, "/usage").json(UsageDocument.self)
            #expect((270_000..<280_000).contains(usage.removedBytes) && usage.usedBytes < 1000)
            let refused = try await team.upload([1], "name=more")
            #expect(refused.isOverQuota == (factor > 0))
            #expect(refused.text.contains("pin rm --now") == (factor > 0))
            #expect(try await team.send(.post, "/edits/remove?name=kept&path=a").status == 200)
            #expect(try await team.send(.delete, "/catalog/d0?keep-for=none").status == 200)
            #expect(try await team.upload([2], "name=more").status == 200)
        }
    }

    @Test func usageIsShownWithoutAQuotaAndOnlyToItsOwner() async throws {
        try await InProcessAPI.run { api in
            let (lab, other) = (
                try await Team(api, query: "scopes=ingest&name=lab"), try await Team(api)
            )
            _ = try await lab.store(Team.content(50_000), "name=d&target=f&draft=night")
            let all = try await api.send(.get, "/usage").lines(UsageDocument.self)
            #expect(
                all.map(\.name) == ["lab"] && all[0].usedBytes >= 50_000 && all[0].quotaBytes == nil
            )
            #expect(
                try await other.send(.get, "/usage").lines(UsageDocument.self).map(\.usedBytes) == [
                    0
                ])
            let listed = try await api.send(.get, "/tokens").lines(TokenDocument.self).first {
                $0.name == "lab"
            }
            #expect(listed?.usedBytes == UInt64(all[0].usedBytes) && listed?.quotaUsedBytes == nil)
            #expect(
                try await api.send(.get, "/catalog").json(CatalogEntry.self).draftBytes == 50_000)
        }
    }

    @Test func theUndoLimitAppliesToTokensWithAQuota() async throws {
        try await InProcessAPI.run(settings: "api:\n  max-keep-for: 2d\n") { api in
            let team = try await Team(api, scopes: "ingest,manage", quota: "100KiB")
            let root = try await team.store([1], "name=a")
            for path in ["/catalog/a", "/catalog/a/versions/1", "/pins/\(root)"] {
                let reply = try await team.send(.delete, path + "?keep-for=49h")
                #expect(reply.status == 400 && reply.text.contains("use at most 48h"))
            }
            #expect(try await team.send(.delete, "/catalog/a?keep-for=48h").status == 200)
            let unlimited = try await Team(api, scopes: "ingest,manage")
            _ = try await unlimited.store([2], "name=b")
            let reply = try await unlimited.send(.delete, "/catalog/b?keep-for=49h")
            #expect(reply.status == 200, "\(reply.text)")
        }
    }

    @Test func smallEditsStoreFewEarlierFilesAgain() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api)
            for seed in UInt64(0)..<32 {
                _ = try await team.store(Team.content(4000, seed: seed), "name=d&target=\(seed)")
            }
            let charge = try await api.daemon.peer.driver.read { $0.charge(ofOwner: team.id) }
            #expect(charge.blockByteCount < 32 * 16_000)
        }
    }

    @Test func theOwnerAndAnAdminSeeTheUsage() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, quota: "5000")
            _ = try await team.store(Team.content(1000), "cid-version=1")
            let own = try await team.send(.get, "/id").json(PeerDocument.self)
            #expect(own.quotaBytes == 5000 && own.quotaUsedBytes == 1000)
            let tokens = try await api.send(.get, "/tokens").lines(TokenDocument.self)
            #expect(tokens.map(\.quotaUsedBytes) == [1000])
            #expect(try await api.send(.get, "/id").json(PeerDocument.self).quotaBytes == nil)
        }
    }

    @Test func metadataAddedByAnUpdateCounts() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, quota: "1KiB")
            var roots: [String] = []
            for byte in UInt8(0)..<4 { roots.append(try await team.store([byte])) }
            let query = "?update=true&meta-note=" + String(repeating: "x", count: 16_000)
            var replies: [InProcessAPI.Reply] = []
            for root in roots {
                replies.append(try await team.send(.post, "/pins/" + root + query))
            }
            #expect(replies[0].status == 200 && replies[3].isOverQuota)
        }
    }

    @Test func removingAPinReleasesItsWholeCharge() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api)
            let root = try await team.store(Team.content(600_000), "shard-size=300000")
            let (driver, owner) = (api.daemon.peer.driver, team.id)
            let charge = try await driver.read { $0.charge(ofOwner: owner) }
            // Three shard files, the pin, and the index file.
            #expect(
                charge.blockByteCount > 600_000
                    && charge.overheadByteCount > 5 * Charge.itemByteCount)
            #expect(try await api.send(.delete, "/pins/\(root)?keep-for=none").status == 200)
            #expect(try await driver.read { $0.charge(ofOwner: owner) } == Charge())
        }
    }
}
