import IngestAPI
import Multiformats
import Testing

@testable import IPFSServer

@Suite(.serialized) struct PinningListTests {
    /// Pins one raw root for each text with a single commit, so that all have the same time.
    private func pin(
        _ texts: [String], in api: InProcessAPI, as scope: String, _ query: String = ""
    )
        async throws -> Set<String>
    {
        let blocks = try texts.map { (try MockGateway.cid(ofLeaf: $0), Array($0.utf8)) }
        let head = "--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a\"\r\n\r\n"
        let archive = CARWriter.archive(roots: blocks.map(\.0), blocks: blocks)
        let reply = try await api.send(
            .post, "/add?format=car&stream-channels=false" + query, as: scope,
            headers: [.contentType: "multipart/form-data; boundary=b"],
            bytes: Array(head.utf8) + archive + Array("\r\n--b--\r\n".utf8))
        try #require(reply.status == 200)
        return Set(blocks.map { "\($0.0)" })
    }

    /// Pages as Kubo does, and checks that each count covers exactly the remaining pins.
    private func list(_ api: InProcessAPI, as scope: String, _ query: String = "") async throws
        -> [PinningStatus]
    {
        var (listed, total) = ([PinningStatus](), Int?.none)
        repeat {
            let cursor = listed.last.map { "&before=\($0.created)" } ?? ""
            let page = try await api.send(.get, "/pinning/pins?limit=1" + query + cursor, as: scope)
                .json(PinningResults.self)
            total = total ?? page.count
            try #require(listed.count + page.count == total)
            listed += page.results
        } while listed.count < total ?? 0
        return listed
    }

    @Test func pagingListsEveryRootOfOneCommit() async throws {
        try await InProcessAPI.run { api in
            let texts = "3721 3951 3889 3541 3998 3144 3533 3858 3111 3465 3086"
            let own = try await pin(
                texts.split(separator: " ").map { "\($0)" }, in: api, as: "ingest")
            var other: Set<String> = []
            for text in ["a", "b", "c"] {
                other.formUnion(try await pin([text], in: api, as: "admin", "&name=x&meta-k=v"))
            }
            let all = try await list(api, as: "admin")
            #expect(all.map(\.pin.cid).sorted() == own.union(other).sorted())
            #expect(try await list(api, as: "ingest") == all.filter { own.contains($0.pin.cid) })
            for query in ["&name=x", "&name=X&match=ipartial", "&meta=%7B%22k%22:%22v%22%7D"] {
                #expect(try await list(api, as: "admin", query) == Array(all.prefix(3)))
                #expect(try await list(api, as: "ingest", query).isEmpty)
            }
            #expect(
                try await list(api, as: "admin", "&after=\(all[7].created)") == Array(all.prefix(7))
            )
            #expect(try await list(api, as: "admin", "&after=1960-01-01T00:00:00Z") == all)
            let single = try await api.send(.get, "/pinning/pins/" + all[5].requestid)
            #expect(try single.json(PinningStatus.self) == all[5])
        }
    }

    @Test func concurrentRequestsHaveDistinctTimes() async throws {
        try await InProcessAPI.run { api in
            try await withThrowingDiscardingTaskGroup { group in
                for number in 0..<20 {
                    group.addTask { [fetcher = api.fetcher] in
                        let cid = try MockGateway.cid(ofLeaf: "\(number)")
                        _ = try await fetcher.submit(cid, pin: PinParameters(), token: nil)
                    }
                }
            }
            #expect(try await list(api, as: "admin", "&status=queued").count == 20)
        }
    }

    @Test func theNameLimitCountsCharacters() async throws {
        let gateway = MockGateway()
        let cid = try gateway.addLeaf("named")
        try await InProcessAPI.run(fetchingFrom: gateway) { api in
            for (length, status) in [(256, 400), (255, 202)] {
                let body = #"{"cid":"\#(cid)","name":"\#(String(repeating: "é", count: length))"}"#
                #expect(try await api.send(.post, "/pinning/pins", body: body).status == status)
            }
            _ = try await api.fetcher.wait(
                for: #require(try await api.fetcher.latestJob(for: cid)).id)
            #expect(try await list(api, as: "admin").map(\.pin.name?.count) == [255])
        }
    }

    @Test func theCompatibilityListenerOmitsInvalidOrigins() async throws {
        let peer = "/p2p/\(try PeerID(publicKey: Array(repeating: 1, count: 32)))"
        let valid = [
            "/ip4/192.0.2.1/tcp/4001" + peer, "/ip6/2001:db8::1/udp/4001/quic-v1" + peer,
            "/dns4/example.org/tcp/443/wss/p2p/QmNnooDu7bfjPFoTZYxMNLWUQJyrVwtbZg5gBMjTezGAJN",
        ]
        let invalid = [
            "/ip4/999/p2p/nope", "/ip4/999" + peer, "/ip4/::1" + peer, "/tcp/65536" + peer,
            "/nope/1" + peer, "/ip4/192.0.2.1/p2p/nope", "/ip4/192.0.2.1/p2p/", peer + "/tcp",
        ]
        let origins = (invalid + valid).joined(separator: ",")
        try await InProcessAPI.run { api in
            let root = try await api.add(["a": "a"], "origins=" + origins)
            let queued = try MockGateway.cid(ofLeaf: "queued")
            _ = try await api.send(.post, "/pins/\(queued)?fetch=true&origins=" + origins)
            let client = api.compatible
            let pins = try await client.send(.get, "/allocations").lines(PinDocument.self)
            #expect(pins.map(\.origins) == [valid, valid])
            let statuses = try await client.send(.get, "/pins").lines(GlobalPinInfo.self)
            #expect(statuses.map(\.origins) == [valid, valid])
            let native = try await api.send(.get, "/pins/" + root).json(GlobalPinInfo.self)
            #expect(native.origins == invalid + valid)
        }
    }
}
