import HTTPTypes
import IngestAPI
import Logging
import Multiformats
import PeerRuntime
import Pinset
import ShardPlanner
import Testing

@testable import IngestServer
@testable import ingestd

extension InProcessAPI {
    func audit(_ query: String = "") async throws -> [AuditEntryDocument] {
        try await send(.get, "/audit?limit=1000&" + query).json(AuditPageDocument.self).entries
    }
}

extension Team {
    fileprivate func audit(_ query: String = "") async throws -> [AuditEntryDocument] {
        try await send(.get, "/audit?" + query).json(AuditPageDocument.self).entries
    }
}

struct AuditRouteTests {
    @Test func onlyTheOwnerLearnsWhoRemovedAVersion() async throws {
        try await InProcessAPI.run { api in
            let lab = try await Team(api, query: "scopes=ingest,manage&name=lab&label=alice")
            for text in ["1", "2"] { _ = try await lab.add(["f": text], "name=d") }
            #expect(try await lab.send(.delete, "/catalog/d/versions/1?keep-for=1h").status == 200)
            let path = "/catalog/d/versions?removed=true"
            #expect(
                try await lab.send(.get, path).json(CatalogVersion.self).removedBy?.label == "alice"
            )
            let foreign = try await api.send(.get, path, as: "read").json(CatalogVersion.self)
            #expect(foreign.removedBy == nil && foreign.removedAt != nil)
        }
    }

    @Test(arguments: [("a*", ["a", "ab"]), ("?b", ["ab", "bb"]), ("none", [])])
    func aRestrictedTokenGetsTheEntriesOfMatchingNames(pattern: String, names: [String])
        async throws
    {
        try await InProcessAPI.run { api in
            let lab = try await Team(api, query: "scopes=ingest&name=lab")
            for name in ["a", "ab", "b", "bb"] {
                _ = try await lab.add(["f": name], "name=\(name)")
            }
            let encoded = pattern.replacing("?", with: "%3F")
            let reader = try await Team(api, query: "scopes=read&name=lab&dataset=\(encoded)")
            #expect(
                try await reader.audit().filter { $0.action == "version.add" }.map(\.dataset)
                    == names)
        }
    }

    @Test func aPruneNamesItsActorAndEachVersionWithItsRoot() async throws {
        try await InProcessAPI.run { api in
            let alice = try await Team(api, query: "scopes=ingest&name=lab&label=alice")
            let bob = try await Team(api, query: "scopes=manage&name=lab&label=%3Cb%3Ebob")
            var roots: [String] = []
            for text in ["1", "2", "3"] { roots.append(try await alice.add(["f": text], "name=d")) }
            #expect(
                try await bob.send(.post, "/catalog/d/prune?keep-last=1&keep-for=1h").status == 200)

            let entries = try await api.audit("dataset=d")
            let adds = entries.filter { $0.action == "version.add" }
            #expect(adds.map(\.actor.label) == ["alice", "alice", "alice"])
            #expect(adds.flatMap(\.versions).map(\.root) == roots)
            let prune = try #require(entries.last)
            #expect(prune.action == "version.remove" && prune.ownerName == "lab")
            #expect(prune.versions.map(\.version) == [1, 2])
            #expect(prune.versions.map(\.root) == Array(roots.prefix(2)))
            #expect(prune.actor.token == bob.id && prune.actor.label == "<b>bob")
            #expect(prune.actor.request == "POST /catalog/{name}/prune")

            #expect(try await bob.send(.post, "/catalog/d/versions/1/restore").status == 200)
            try await api.perform(.delete, "/catalog/d/versions/1?owner=lab&keep-for=1h")
            let removed = try await api.send(.get, "/catalog/d/versions?removed=true")
                .lines(CatalogVersion.self)
            #expect(removed.map { $0.removedBy?.token == bob.id } == [true, false])
            #expect(removed.first?.removedAt == prune.time && removed.last?.removedBy != nil)
        }
    }

    @Test func theHistoryOfADatasetFollowsItsRenameAndOutlivesIt() async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("1", to: "old")
            try await api.addVersions("2", to: "other")
            try await api.perform(.put, "/catalog/old/tags/t?version=1")
            #expect(try await api.send(.delete, "/catalog/old/versions/1").status == 409)
            try await api.perform(.post, "/catalog/old?keep-last=3")
            try await api.perform(.post, "/catalog/old/rename?to=new")
            try await api.perform(.delete, "/catalog/new/tags/t")
            try await api.perform(.delete, "/catalog/new?keep-for=none")
            for name in ["old", "new"] {
                let entries = try await api.audit("dataset=" + name)
                #expect(
                    entries.map(\.action) == [
                        "dataset.create", "version.add", "tag.add", "dataset.set", "dataset.rename",
                        "tag.remove", "dataset.delete", "version.delete",
                    ])
                #expect(entries.contains { $0.details == ["keep_last": "3"] })
            }
        }
    }

    @Test func aLockAndAnExpiryAreRecorded() async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("1", "2", to: "d")
            _ = try await api.add(["f": "3"], "name=d&expire-in=1h")
            try await api.perform(.put, "/catalog/d/versions/1/lock?for=30d")
            try await api.perform(.delete, "/catalog/d/versions/2?keep-for=1h")
            let later = LogTime.wallClock().millisecondsSinceEpoch + 7_200_000
            try await api.daemon.peer.driver.perform(
                .expirePins(at: LogTime(millisecondsSinceEpoch: later)))
            let entries = try await api.audit("dataset=d").suffix(4)
            #expect(
                entries.map { "\($0.action) \($0.details["reason"] ?? "-")" } == [
                    "version.lock -", "version.remove -", "version.delete undo window ended",
                    "version.delete expired",
                ])
            #expect(entries.flatMap(\.versions).map(\.version) == [1, 2, 2, 3])
            try await api.daemon.peer.driver.perform(
                .expirePins(at: LogTime(millisecondsSinceEpoch: later + 30 * 86_400_000)))
            #expect(try await api.audit("dataset=d").last?.action == "version.unlock")
        }
    }

    @Test func routesThatAddressARootAreCovered() async throws {
        try await InProcessAPI.run { api in
            let root = try await api.add(["f": "1"], "")
            try await api.perform(.post, "/pins/\(root)?update=true&expire-in=24h")
            try await api.perform(.post, "/api/v0/pin/rm?arg=" + root)
            let entries = try await api.audit().filter { $0.versions.first?.root == root }
            #expect(entries.map(\.action) == ["pin.add", "pin.update", "pin.remove"])
            #expect(entries.allSatisfy { $0.actor.token != nil && $0.dataset == nil })
        }
    }

    @Test func aJobIsNamedAfterItsWorker() async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("1", "2", to: "d")
            try await api.perform(.post, "/catalog/d?keep-last=1")
            let retention = try #require(api.daemon.api.service.retention as? RetentionWorker)
            try await WorkerRegistry().run([
                ClosureWorker(name: "retention") { _ in try await retention.runOnce() }
            ])
            let last = try #require(try await api.audit().last)
            #expect(last.action == "version.remove" && last.actor.description == "job:retention")
        }
    }

    @Test func tokensAndModesAreRecorded() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, query: "scopes=read&name=lab&label=ci")
            let successor = try await api.send(.post, "/tokens/\(team.id)/rotate")
                .json(TokenDocument.self)
            #expect(successor.label == "ci")
            try await api.perform(.delete, "/tokens/" + team.id)
            try await api.perform(.post, "/modes/read-only")
            let entries = try await api.audit().suffix(5)
            #expect(
                entries.map(\.action) == [
                    "token.add", "token.add", "token.rotate", "token.revoke", "cluster.set",
                ])
            #expect(entries.dropLast().last?.details == ["token": team.id, "label": "ci"])
            #expect(entries.last?.details == ["read_only": "true"])
        }
    }

    @Test func peersAndDisksAreRecorded() async throws {
        try await InProcessAPI.run { api in
            let driver = api.daemon.peer.driver
            let ids = try [UInt8](1...2).map {
                try PeerID(publicKey: Array(repeating: $0, count: 32))
            }
            let disk = DiskJoin(
                disk: ids[1], owner: ids[0], storageID: .random(), path: "/mnt/d", epoch: 1,
                capacityByteCount: 1 << 30)
            try await driver.perform(
                .joinPeer(
                    PeerJoin(peer: ids[0], name: "b", storageID: .random(), capacityByteCount: 0)))
            try await driver.perform(.disk(.attach(disk)))
            try await driver.perform(.disk(.setFault(ids[1], by: ids[0], DiskFailure(.hung))))
            try await api.perform(.post, "/disks/\(ids[1])/drain")
            try await api.perform(.delete, "/disks/\(ids[1])?accept-loss=true")
            let entries = try await api.audit().suffix(5)
            #expect(
                entries.map(\.action) == [
                    "peer.add", "disk.add", "disk.offline", "disk.drain", "disk.remove",
                ])
            #expect(entries.last?.details["path"] == "/mnt/d" && entries.last?.actor.token != nil)
        }
    }

    @Test func anImportNamesTheTokenThatStartedIt() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, query: "scopes=ingest&name=lab&label=ci")
            var options = UploadOptions(
                name: "d",
                policy: try AllocationPolicy(.replicas(min: 1, max: 1), userAllocations: []),
                shardLimitByteCount: nil, coordinator: api.daemon.peer.id)
            options.request = ClaimRequest()
            options.request?.author = team.id
            let request = ImportRequest(
                id: "1", options: options, source: "s3://b/", parameters: "", draft: ".import-1",
                keepsGoing: false)
            for command in [ImportCommand.start(request, list: nil), .cancel("1")] {
                try await api.daemon.peer.driver.perform(.catalog(.importing(command)))
            }
            let entries = try await api.audit("dataset=d").filter { $0.action.hasPrefix("import") }
            #expect(entries.map { $0.details["result"] } == [nil, "cancelled"])
            #expect(
                entries.allSatisfy { $0.actor.label == "ci" && $0.details["source"] == "s3://b/" })
        }
    }

    @Test func concurrentS3WritesGetOneEntryPerWriterAndMinute() async throws {
        try await InProcessAPI.run { api in
            try await api.signed("PUT /data", as: "ingest")
            try await api.signed("PUT /data/first", "1", as: "ingest")
            try await withThrowingDiscardingTaskGroup { group in
                for number in 0..<12 {
                    let scope = number % 2 == 0 ? "admin" : "ingest"
                    group.addTask { try await api.signed("PUT /data/\(number)", "x", as: scope) }
                }
            }
            try await api.edit("/drafts/commit?name=data")
            let entries = try await api.audit("dataset=data")
            let writes = entries.filter { $0.action == "draft.write" }
            #expect(Set(writes.compactMap(\.actor.token)).count == 2)
            #expect(writes.allSatisfy { $0.actor.request == "s3:PutObject" })
            let periods = writes.map { "\($0.actor) \($0.time.seconds / 60)" }
            #expect(Set(periods).count == writes.count)
            #expect(entries.suffix(2).map(\.action) == ["version.add", "draft.commit"])
        }
    }

    @Test func aTokenSeesOnlyWhatBelongsToItsOwner() async throws {
        try await InProcessAPI.run(settings: InProcessAPI.namesByOwner) { api in
            let lab = try await Team(api, query: "scopes=read,ingest&name=lab")
            let guest = try await Team(api, query: "scopes=read&name=lab&dataset=public")
            let other = try await Team(api, query: "scopes=read,ingest&name=other")
            for name in ["secret", "public"] { _ = try await lab.add(["f": name], "name=" + name) }
            _ = try await other.add(["f": "1"], "name=public")
            #expect(Set(try await lab.audit().map(\.ownerName)) == ["lab"])
            #expect(try await lab.audit("owner=other").isEmpty)
            #expect(try await other.audit("dataset=secret").isEmpty)
            #expect(try await other.audit("dataset=public").map(\.ownerName) == ["other", "other"])
            #expect(try await guest.audit().map(\.dataset) == ["public", "public"])
            #expect(try await guest.audit("limit=1").map(\.dataset) == ["public"])
            #expect(try await api.audit("dataset=public").count == 4)
            #expect(try await api.send(.get, "/audit", as: "metrics").status == 403)
        }
    }

    @Test func theNewOwnerOfADatasetSeesItsHistory() async throws {
        try await InProcessAPI.run(settings: InProcessAPI.namesByOwner) { api in
            let old = try await Team(api, query: "scopes=read,ingest&name=old")
            let new = try await Team(api, query: "scopes=read,ingest&name=new")
            _ = try await old.add(["f": "1"], "name=d")
            try await api.perform(.post, "/catalog/d/transfer?to=new")
            _ = try await new.add(["f": "2"], "name=d")
            let before = ["dataset.create", "version.add", "dataset.transfer"]
            #expect(try await old.audit("dataset=d").map(\.action) == before)
            _ = try await old.add(["f": "3"], "name=d")
            #expect(try await new.audit("dataset=d").map(\.action) == before + ["version.add"])
        }
    }

    @Test(arguments: ["oldest", "newest"])
    func pagesReturnEveryEntryOnce(order: String) async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("1", "2", "3", "4", to: "d")
            let all = try await api.audit()
            var (found, after): ([AuditEntryDocument], String?) = ([], "")
            while let cursor = after {
                let page = try await api.send(
                    .get, "/audit?limit=2&since=1h&order=\(order)&after=\(cursor)"
                ).json(AuditPageDocument.self)
                #expect((1...2).contains(page.entries.count))
                (found, after) = (found + page.entries, page.next)
            }
            #expect(found == (order == "oldest" ? all : all.reversed()))
            #expect(try await api.audit("since=2200-01-01&order=" + order).isEmpty)
        }
    }

    @Test(arguments: ["since=soon", "since=-1h", "after=x", "order=up", "limit=0", "name=d"])
    func invalidParametersAreRefused(query: String) async throws {
        try await InProcessAPI.run { api in
            let reply = try await api.send(.get, "/audit?" + query)
            #expect(reply.status == 400)
        }
    }

    @Test(arguments: ["a%1Bb", "a%0Ab", String(repeating: "x", count: 256)])
    func invalidLabelsAreRefused(label: String) async throws {
        try await InProcessAPI.run { api in
            let reply = try await api.send(.post, "/tokens?scopes=read&label=" + label)
            #expect(reply.status == 400 && reply.text.contains("label"))
        }
    }

    @Test func entriesExpireOnlyByACertainClock() async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("1", to: "d")
            let all = try await api.audit()
            let now = LogTime.wallClock()
            let later = LogTime(millisecondsSinceEpoch: now.millisecondsSinceEpoch + 7_200_000)
            for certain in [nil, now, later] {
                try await AuditExpiry(
                    trail: api.daemon.peer.driver, retention: .seconds(3600), interval: .zero,
                    log: api.daemon.log, deletionTime: { certain }
                ).runOnce(at: later)
                #expect(try await api.audit() == (certain == later ? [] : all))
            }
        }
    }
}
