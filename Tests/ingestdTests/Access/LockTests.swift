import Foundation
import HTTPTypes
import IngestAPI
import Multiformats
import PeerRuntime
import Pinset
import Testing

@testable import IPFSServer
@testable import IngestServer
@testable import ingestd

extension InProcessAPI {
    fileprivate func firstVersion(of name: String = "data") async throws -> CatalogVersion {
        try await send(.get, "/catalog/\(name)/versions/1").json(CatalogVersion.self)
    }

    fileprivate func expire(after seconds: UInt64) async throws {
        let time = LogTime.wallClock().millisecondsSinceEpoch + 1000 * seconds
        try await daemon.peer.driver.perform(.expirePins(at: LogTime(millisecondsSinceEpoch: time)))
    }
}

struct LockTests {
    @Test func noRouteOfAnyListenerRemovesOrWeakensALockedVersion() async throws {
        try await InProcessAPI.run { api in
            // Some routes queue a pin and wait for it.
            async let _ = api.fetcher.run(gateways: [], stallTimeout: .milliseconds(50))
            let root = try await api.add(
                ["f": "1"], "name=data&replication-min=1&replication-max=2")
            try await api.perform(.put, "/catalog/data/versions/1/lock?for=30d")
            let other = try await api.add(["f": "2"], "name=data")
            // A request to pin this root would wait for its blocks if it had been removed.
            _ = try await api.add(["f": "2"], "name=kept")
            try await api.perform(.put, "/catalog/kept/versions/1/lock?for=30d")
            let driver = api.daemon.peer.driver
            let locked = try #require(try await driver.read { try $0.claims(on: CID(root)).first })
            let peer = api.daemon.peer.id.description
            let pinning = try await api.send(.get, "/pinning/pins?cid=\(root)").text
            let request = pinning.components(separatedBy: "\"requestid\":\"").dropFirst()
                .map { String($0.prefix { $0 != "\"" }) }
            let queries = [
                "", "keep-for=1s", "keep-last=1", "accept-loss=true", "arg=\(root)",
                "arg=\(root)&arg=\(other)", "for=1s", "lock-for=off", "replication=1",
                "update=true&replication=1", "update=true&expire-in=1s", "update=true&name=moved",
                "root=\(root)&replication=1", "pin-update=\(root)",
            ]
            var refusals = 0
            // The gateway only reads. The read-only mode would hide the other routes.
            for listener in [api, api.compatible] {
                for route in listener.responder.table.routes
                where ![.get, .head, .options].contains(route.method) {
                    let text = route.pattern.text
                    let arguments =
                        text.contains("{") ? ["data", "data@1", root, peer] + request : [""]
                    for argument in arguments {
                        var values = [argument, "1"][...]
                        let path = text.split(separator: "/").compactMap {
                            $0.hasSuffix("*}")
                                ? nil : $0.hasPrefix("{") ? values.popFirst() : "\($0)"
                        }.joined(separator: "/")
                        for query in queries {
                            let reply = try await listener.send(
                                route.method, "/\(path)?\(query)", body: "{\"cid\":\"\(other)\"}")
                            if reply.text.contains("is locked") { refusals += 1 }
                            if try await driver.read({ $0.modes.contains(.readOnly) }) {
                                try await driver.perform(.setMode(.readOnly, isOn: false))
                            }
                            let now = try await driver.read { $0.claim(locked.id) }
                            try #require(
                                now?.protects(locked) == true, "\(route.method) /\(path)?\(query)")
                        }
                    }
                }
            }
            #expect(refusals > 20)
            for method in ["DELETE", "PUT", "POST"] {
                for target in ["", "?delete", "?tagging", "?acl", "/f", "/f?tagging", "/f?uploads"]
                {
                    _ = try await api.trySigned("\(method) /data\(target)")
                }
            }
            try await api.expire(after: 29 * 86_400)
            #expect(try await driver.read { $0.claim(locked.id) }?.protects(locked) == true)
            #expect(try await api.send(.get, "/ipfs/\(root)/f").text == "1")
        }
    }

    @Test func aLockOnlyGrowsAndPostponesAnExpiry() async throws {
        try await InProcessAPI.run { api in
            _ = try await api.add(["f": "1"], "name=data&expire-in=1h")
            try await api.perform(.put, "/catalog/data/versions/1/lock?for=2d", as: "admin")
            let first = try await api.firstVersion()
            #expect(first.lockedUntil != nil && first.pin.expireAt == first.lockedUntil)
            try await api.perform(.put, "/catalog/data/versions/1/lock?for=1d")
            #expect(try await api.firstVersion().lockedUntil == first.lockedUntil)
            try await api.expire(after: 86_400)
            #expect(try await api.versionNumbers(of: "data") == [1])
            try await api.expire(after: 3 * 86_400)
            #expect(try await api.versionNumbers(of: "data") == [])
        }
    }

    @Test func thePolicyLocksNewVersionsAndRetentionWaitsForThem() async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("1", to: "data")
            try await api.perform(.post, "/catalog/data?lock-for=1d")
            try await api.addVersions("2", "3", to: "data")
            try await api.perform(.post, "/catalog/data?lock-for=off")
            try await api.addVersions("4", to: "data")
            try await api.perform(.post, "/catalog/data/prune?keep-last=1")
            #expect(try await api.versionNumbers(of: "data") == [4, 3, 2])
            #expect(try await api.send(.delete, "/catalog/data").isProblem(.versionLocked))
            try await api.expire(after: 2 * 86_400)
            try await api.perform(.post, "/catalog/data/prune?keep-last=1")
            #expect(try await api.versionNumbers(of: "data") == [4])
        }
    }

    @Test func onlyTheManageScopeRenamesADatasetWithLocks() async throws {
        try await InProcessAPI.run { api in
            let bot = try await Team(api, query: "scopes=ingest&name=lab")
            let owner = try await Team(api, query: "scopes=manage&name=lab")
            for name in ["free", "locked", "policy"] {
                _ = try await bot.add(["f": "1"], "name=" + name)
            }
            #expect(
                try await owner.send(.put, "/catalog/locked/versions/1/lock?for=1d").status == 200)
            #expect(try await owner.send(.post, "/catalog/policy?lock-for=1d").status == 200)
            #expect(try await bot.send(.post, "/catalog/free/rename?to=new").status == 200)
            for name in ["locked", "policy"] {
                let rename = "/catalog/\(name)/rename?to=old-\(name)"
                #expect(try await bot.send(.post, rename).isProblem(.forbidden))
                #expect(try await owner.send(.post, rename).status == 200)
            }
        }
    }

    @Test func replacingAnEmptyDatasetWithALockPolicyNeedsManage() async throws {
        try await InProcessAPI.run { api in
            let bot = try await Team(api, query: "scopes=ingest&name=lab")
            let owner = try await Team(api, query: "scopes=manage&name=lab")
            _ = try await bot.add(["f": "1"], "name=other")
            _ = try await bot.add(["f": "1"], "name=vault&target=in&draft=w")
            #expect(try await owner.send(.post, "/catalog/vault?lock-for=1d").status == 200)
            #expect(try await owner.send(.delete, "/drafts?name=vault&draft=w").status < 300)
            let reply = try await bot.send(.post, "/catalog/other/rename?to=vault")
            #expect(reply.isProblem(.forbidden), "\(reply.text)")
        }
    }

    @Test func noDatasetNameHidesALockedVersion() async throws {
        try await InProcessAPI.run { api in
            _ = try await api.add(["f": "genuine"], "name=data")
            let root = try await api.firstVersion().pin.root
            let other = try await api.add(["f": "other"], "name=data@1")
            _ = try await api.add(["f": "other"], "name=data--1")
            func resolve(_ reference: String) async throws -> String {
                try await api.send(.get, "/resolve?ref=" + reference).json(ResolutionDocument.self)
                    .root
            }
            #expect(try await resolve("data@1") == other)
            #expect(try await api.signed("GET /data--1/f").text == "other")
            try await api.perform(.put, "/catalog/data/versions/1/lock?for=1d")
            #expect(try await resolve("data@1") == root)
            #expect(try await resolve("data@1@latest") == other)
            #expect(try await api.signed("GET /data--1/f").text == "genuine")
        }
    }

    /// Version 1 gets a date, 2 a duration, 3 the policy, and 4 a date and two durations.
    @Test(arguments: [7300, 1] as [Int64])
    func aResetOfTheTimeRestartsLocksThatAreFarAhead(leadDays: Int64) async throws {
        try await InProcessAPI.run { api in
            let (driver, day) = (api.daemon.peer.driver, Int64(86_400_000))
            let now = LogTime.wallClock().milliseconds
            func time(_ days: Int64) -> LogTime {
                LogTime(millisecondsSinceEpoch: UInt64(now + days * day))
            }
            try await api.addVersions("1", "2", to: "data")
            try await api.perform(.post, "/catalog/data?lock-for=2d")
            try await api.addVersions("3", "4", to: "data")
            let date = WallTime(milliseconds: time(60).millisecondsSinceEpoch)
            for lock in [
                "1/lock?until=\(date)", "2/lock?for=30d", "4/lock?until=\(date)", "4/lock?for=1d",
            ] {
                try await api.perform(.put, "/catalog/data/versions/" + lock)
            }
            func claims() async throws -> [Claim] {
                try await driver.read { state in
                    state.datasets(named: "data").flatMap { state.versions(of: $0.id).reversed() }
                }
            }
            let before = try await claims()
            // The same locks now seem to come from a fast clock.
            try await driver.perform(.resetTime(to: time(-leadDays)))
            let ends = try await claims().map(\.lockedUntil)
            let fixed = before[0].lockedUntil
            let restarted = [fixed, time(30 - leadDays), time(2 - leadDays), fixed]
            #expect(ends == (leadDays == 1 ? before.map(\.lockedUntil) : restarted))
        }
    }

    @Test func locksNeedTheManageScopeAndAValidEnd() async throws {
        try await InProcessAPI.run { api in
            try await api.addVersions("1", to: "data", as: "ingest")
            let lock = "/catalog/data/versions/1/lock?"
            #expect(try await api.send(.put, lock + "for=1d", as: "ingest").status == 403)
            #expect(
                try await api.send(.post, "/catalog/data?lock-for=1d", as: "ingest").status == 403)
            for query in [
                "", "for=3654d", "for=-1h", "until=2020-01-01T00:00:00Z",
                "until=2999-01-01T00:00:00Z",
                "for=1d&until=2030-01-01T00:00:00Z",
            ] {
                #expect(try await api.send(.put, lock + query).isProblem(.badParameter), "\(query)")
            }
            #expect(try await api.send(.post, "/catalog/data?lock-for=3654d").status == 400)
            #expect(try await api.firstVersion().lockedUntil == nil)
        }
    }
}

extension Claim {
    fileprivate func protects(_ original: Claim) -> Bool {
        isLive && lockedUntil == original.lockedUntil && deadline == nil
            && version?.number == original.version?.number
            && version?.dataset == original.version?.dataset
            && options.policy == original.options.policy
    }
}
