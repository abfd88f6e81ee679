import IngestAPI
import Pinset
import ShardPlanner
import Testing

@testable import UploadService

struct RedundancyParameterTests {
    private func parse(_ query: String) throws -> AddParameters {
        try AddParameters(parsing: QueryString.parse(query), now: WallTime(seconds: 0))
    }

    @Test(arguments: ["erasure=4+2", "erasure=4%2B2&erasure-min=5&base=a%20b&base-owner=c"])
    func theJournalKeepsTheParameters(query: String) throws {
        let parameters = try parse(query)
        #expect(parameters.pin.erasure?.description == "4+2")
        #expect(try parse(QueryString.encode(parameters.queryItems)) == parameters)
    }

    @Test(arguments: [
        "erasure=4", "erasure=4+0", "erasure=1+2", "erasure=30+3", "erasure=4++2", "erasure=a+b",
        "erasure=4+2&erasure-min=4", "erasure=4+2&erasure-min=7", "erasure-min=5",
        "erasure=4+2&replication=2", "erasure=4+2&replication=auto",
        "replication=auto&replication-min=2", "replication=automatic", "base-owner=a",
        "content-size=1", "format=car&file-count=-1",
    ])
    func invalidParametersAreRejected(query: String) {
        #expect(throws: ParameterError.self) { try parse(query) }
    }

    @Test func aRequestOverridesTheClusterDefault() throws {
        let defaults = DefaultRedundancy(
            replicaCount: 3, erasure: try ErasureParameters(parsing: "2+1"))
        let expected: [String: Redundancy] = [
            "": .erasure(try ErasureScheme(parsing: "2+1"), minimumFragments: 3),
            "replication-min=2": .replicas(min: 2, max: 2),
            "erasure=4+2&erasure-min=5": .erasure(
                try ErasureScheme(parsing: "4+2"), minimumFragments: 5),
        ]
        for (query, redundancy) in expected {
            let policy = try defaults.policy(for: parse(query).pin, in: PinsetState())
            #expect(policy.redundancy == redundancy)
        }
    }
}
