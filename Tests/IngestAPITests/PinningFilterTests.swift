import IngestAPI
import Multiformats
import Testing

struct PinningFilterTests {
    @Test(arguments: [
        ("", "photos 2,Photos", 2), ("limit=1", "photos 2", 2), ("name=photos", "", 0),
        ("name=photos&match=iexact", "Photos", 1), ("name=pho&match=partial", "photos 2", 1),
        ("name=PHO&match=ipartial", "photos 2,Photos", 2), ("status=queued,failed", "music", 1),
        ("status=failed&status=pinned&after=1970-01-01T00:00:00Z", "music,photos 2", 2),
        ("before=1970-01-01T00:00:01Z", "Photos", 1), (#"meta={"n":"1"}"#, "photos 2", 1),
    ])
    func aListingCountsAllMatchesAndReturnsTheNewest(query: String, names: String, count: Int)
        throws
    {
        let filter = try PinningFilter(parsing: QueryString.parse(query))
        let peer = try PeerID(publicKey: Array(repeating: 1, count: 32))
        var page = PinningResults()
        for (number, name) in ["Photos", "photos 2", "music"].enumerated() {
            let pin = PinningRequest(
                cid: try CID("bafkqaaa"), name: name, origins: [], meta: ["n": "\(number)"])
            let status = PinningStatus(
                pin, number == 2 ? .failed : .pinned, created: WallTime(seconds: Int64(number)),
                delegate: peer)
            page.add([status], matching: filter)
        }
        #expect(page.results.compactMap(\.pin.name).joined(separator: ",") == names)
        #expect(page.count == count)
    }

    @Test(arguments: [
        "limit=0", "limit=1001", "status=done", "status=", "match=x", "before=now", "meta=[]",
        "nmae=x",
    ])
    func invalidFiltersAreRejected(query: String) {
        #expect(throws: ParameterError.self) {
            try PinningFilter(parsing: QueryString.parse(query))
        }
    }
}
