import IngestAPI
import Testing

@testable import ingestd

/// What a removal takes, how long it can be undone, and who may undo it.
struct RemovalTests {
    private func references(_ claims: [ClaimDocument]?) -> Set<String> {
        Set((claims ?? []).map { "\($0.name)@\($0.version ?? 0)" })
    }

    @Test func aRemovalByCIDAndItsPreviewNameEveryVersion() async throws {
        try await InProcessAPI.run { api in
            let root = try await api.add(["f": "1"], "name=thesis")
            for name in ["scratch", "old"] { _ = try await api.add(["f": "1"], "name=\(name)") }
            try await api.perform(.delete, "/catalog/old?keep-for=1h")
            func listed(_ query: String) async throws -> Set<String> {
                references(
                    try await api.send(.get, "/allocations/\(root)/claims" + query)
                        .lines(ClaimDocument.self))
            }
            #expect(try await listed("") == ["thesis@1", "scratch@1", "old@1"])
            #expect(try await listed("?removal=removed") == ["old@1"])
            let preview = try await listed("?removal=immediate&all=true")
            #expect(preview == ["thesis@1", "scratch@1"])
            let removed = try await api.send(.delete, "/pins/\(root)?all=true").json(
                PinDocument.self)
            #expect(references(removed.claims) == preview)
        }
    }

    @Test(arguments: ["/pins/ROOT", "/pins/ROOT?keep-for=none", "/pins/ipfs/ROOT?all=false"])
    func theRootOfARemovedDatasetDoesNotRemoveALiveOne(path: String) async throws {
        try await InProcessAPI.run { api in
            let root = try await api.add(["f": "1"], "name=scratch")
            _ = try await api.add(["f": "1"], "name=kept")
            try await api.perform(.delete, "/catalog/scratch")
            let reply = try await api.send(.delete, path.replacing("ROOT", with: root))
            #expect(reply.isProblem(.ambiguousReference))
            #expect(["kept@1", "scratch@1", "removed)", "--all"].allSatisfy(reply.text.contains))
            #expect(try await api.references(to: root) == ["kept@1"])
            #expect(try await api.versionNumbers(of: "scratch", "removed=true") == [1])
        }
    }

    @Test func purgingSeveralRemovedDatasetsMustBeRequested() async throws {
        try await InProcessAPI.run { api in
            let root = try await api.add(["f": "1"], "name=a")
            _ = try await api.add(["f": "1"], "name=b")
            try await api.perform(.delete, "/pins/\(root)?all=true")
            let path = "/removed-pins/\(root)"
            #expect(try await api.send(.delete, path).isProblem(.ambiguousReference))
            #expect(try await api.send(.delete, path + "?all=yes").isProblem(.badParameter))
            let purged = try await api.send(.delete, path + "?all=true").json(PinDocument.self)
            #expect(references(purged.claims) == ["a@1", "b@1"])
        }
    }

    @Test(arguments: [
        "POST /api/v0/pin/rm?arg=ROOT&", "DELETE /pinning/pins/ROOT?", "DELETE /pins/ipfs/ROOT?",
    ])
    func anIPFSClientRemovesADatasetWithAPinOnlyOnRequest(request: String) async throws {
        try await InProcessAPI.run { native in
            let root = try await native.add(["f": "1"], "name=kept")
            _ = try await native.add(["f": "1"], "")
            let words = request.replacing("ROOT", with: root).split(separator: " ").map(String.init)
            let api = words[1].hasPrefix("/pins") ? native.compatible : native
            let refused = try await api.send(
                words[0] == "POST" ? .post : .delete, words[1] + "all=false")
            #expect(refused.status == 409 && refused.text.contains("kept@1"))
            #expect(try await native.references(to: root).count == 2)
            try await api.perform(words[0] == "POST" ? .post : .delete, words[1] + "all=true")
            #expect(try await native.references(to: root) == [])
            try await native.perform(.post, "/catalog/kept/restore")
            #expect(try await native.references(to: root) == ["kept@1"])
        }
    }

    @Test func theVersionsOfOneDatasetAreRemovedTogether() async throws {
        try await InProcessAPI.run { api in
            let root = try await api.addVersions("1", "2", "1", to: "d")[0]
            try await api.perform(.delete, "/pins/\(root)")
            #expect(try await api.versionNumbers(of: "d") == [2])
        }
    }

    @Test(arguments: [true, false])
    func aSharedRootDoesNotDeleteTheNewestVersion(isFirstRemoved: Bool) async throws {
        try await InProcessAPI.run { api in
            let root = try await api.addVersions("1", "2", "1", to: "d")[0]
            if isFirstRemoved { try await api.perform(.delete, "/catalog/d/versions/1") }
            for reply in [
                try await api.send(.get, "/allocations/\(root)/claims?removal=immediate"),
                try await api.send(.delete, "/pins/\(root)?keep-for=none"),
            ] {
                #expect(reply.isProblem(.ambiguousReference))
                #expect(reply.text.contains("d@1") && reply.text.contains("d@3"))
                #expect(reply.text.contains("--removed") == isFirstRemoved)
            }
            #expect(try await api.newestVersion(of: "d").version == 3)
            try await api.perform(.delete, "/pins/\(root)?keep-for=none&all=true")
            #expect(try await api.versionNumbers(of: "d") == [2])
        }
    }

    @Test(arguments: ["/pins/d", "/pins/d@latest", "/catalog/d/versions/latest"])
    func theNewestVersionIsNotDeletedIfItCanMeanTwo(path: String) async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("1", "2", to: "d")
            try await api.perform(.delete, "/pins/d")
            let reply = try await api.send(.delete, path + "?keep-for=none")
            #expect(reply.isProblem(.ambiguousReference))
            #expect(try await api.versionNumbers(of: "d", "removed=true") == [2])
            try await api.perform(.delete, "/removed-pins/d")
            #expect(try await api.versionNumbers(of: "d") == [1])
        }
    }

    @Test(arguments: ["DELETE /pins/d@1?", "POST /catalog/d/prune?keep-last=1&"])
    func anAdminNamesTheOwnerOfWhatItDeletes(request: String) async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, query: "scopes=ingest&name=lab")
            for content in ["1", "2"] { _ = try await team.add(["f": content], "name=d") }
            let words = request.split(separator: " ").map(String.init)
            let target = words[1] + "keep-for=none"
            let refused = try await api.send(words[0] == "POST" ? .post : .delete, target)
            #expect(refused.isProblem(.conflict) && refused.text.contains("--owner"))
            try await api.perform(words[0] == "POST" ? .post : .delete, target + "&owner=lab")
            #expect(try await api.versionNumbers(of: "d") == [2])
        }
    }

    @Test func aTokenSeesAndPreviewsOnlyItsOwnClaims() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(api, scopes: "ingest,manage")
            let root = try await team.add(["f": "1"], "name=own")
            _ = try await api.add(["f": "1"], "name=other")
            for query in ["", "?removal=undoable"] {
                let reply = try await team.send(.get, "/allocations/\(root)/claims" + query)
                #expect(references(try reply.lines(ClaimDocument.self)) == ["own@1"])
            }
        }
    }

    @Test(arguments: [
        "DELETE /catalog/d?", "DELETE /catalog/d/versions/1?", "DELETE /pins/d@1?",
        "POST /catalog/d/prune?keep-last=1&",
    ])
    func everyRemovalHasAWindowUnlessItOrTheSettingDeclines(request: String) async throws {
        let words = request.split(separator: " ").map(String.init)
        for (setting, query, isRestorable) in [
            ("", "", true), ("", "keep-for=none", false), ("none", "", false),
            // The value that releases up to 0.9.0 wrote into every file.
            ("''", "", true),
        ] {
            let settings = setting.isEmpty ? nil : "api:\n  keep-for: \(setting)\n"
            try await InProcessAPI.run(settings: settings) { api in
                for content in ["1", "2"] { _ = try await api.add(["f": content], "name=d") }
                let target = query.isEmpty ? String(words[1].dropLast()) : words[1] + query
                try await api.perform(words[0] == "POST" ? .post : .delete, target)
                let restored = try await api.send(.post, "/catalog/d/versions/1/restore")
                #expect((restored.status == 200) == isRestorable, "\(setting) \(query)")
            }
        }
    }

    @Test func theDefaultWindowIsADay() async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("1", to: "d")
            let earliest = WallTime.now.seconds + 86_400
            let pin = try await api.send(.delete, "/pins/d").json(PinDocument.self)
            let end = try #require(pin.expireAt).seconds
            #expect((earliest...WallTime.now.seconds + 86_400).contains(end))
        }
    }

    @Test func onlyItsOwnerOrAnAdminRestoresARemovedClaim() async throws {
        try await InProcessAPI.run { api in
            let owner = try await Team(api, scopes: "ingest,manage")
            let root = try await owner.store([1], "name=withdrawn")
            #expect(try await owner.send(.delete, "/catalog/withdrawn?keep-for=1h").status == 200)
            for (scopes, status) in [("read,ingest,manage", 403), ("ingest", 404)] {
                let stranger = try await Team(api, scopes: scopes)
                #expect(try await stranger.send(.post, "/pins/\(root)").status == status)
            }
            #expect(try await api.references(to: root) == [])
            try await api.perform(.post, "/pins/\(root)")
            #expect(try await api.references(to: root) == ["withdrawn@1"])
        }
    }

    @Test func aRestrictedTokenSeesTheUsageOfItsOwner() async throws {
        try await InProcessAPI.run { api in
            let team = try await Team(
                api, query: "scopes=ingest&name=lab&dataset=lab-*&quota=9000000")
            _ = try await team.store([1], "name=lab-raw")
            _ = try await api.add(["f": "1"], "name=other")
            let usage = try await team.send(.get, "/usage").lines(UsageDocument.self)
            #expect(usage.map(\.name) == ["lab"] && usage.map(\.quotaBytes) == [9_000_000])
        }
    }

    @Test(arguments: [9, 10]) func aReplacementTokenKeepsTheQuota(version: Int) async throws {
        try await InProcessAPI.run(settings: "cluster:\n  max-version: \(version)\n") { api in
            func add(_ query: String = "") async throws -> TokenDocument {
                try await api.send(.post, "/tokens?scopes=ingest&name=lab" + query)
                    .json(TokenDocument.self)
            }
            let (first, second) = (try await add("&quota=9000000"), try await add())
            #expect(second.quotaBytes == 9_000_000)
            for token in [first, second] { _ = try await api.send(.delete, "/tokens/\(token.id)") }
            #expect(try await add().quotaBytes == 9_000_000)

            let removal = try await api.send(.post, "/tokens?scopes=read&name=lab&quota=none")
            #expect(removal.text.contains("cluster version 10") == (version == 9))
            #expect(try await add().quotaBytes == (version == 9 ? 9_000_000 : nil))
        }
    }
}
