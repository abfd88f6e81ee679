import Testing

@testable import IngestAPI

struct ServerTermsTests {
    private func reworded(_ note: String, peersAreServers: Bool = true, names: [String] = [])
        -> String
    {
        let report = HealthReport(
            health: "healthy", quorum: true, clusterVersion: 9, issues: [], notes: [note],
            roots: [:],
            shards: .init(total: 0, unavailable: 0, underReplicated: 0, overReplicated: 0),
            voters: nil)
        return report.inServerTerms(peersAreServers: peersAreServers, names: names).notes[0]
    }

    @Test func peersAndHostsBecomeServers() {
        #expect(
            reworded("peer peer2 is down; add a host, or check the peers' logs")
                == "server peer2 is down; add a server, or check the servers' logs")
    }

    @Test func commandsAndSettingsKeepTheirSpelling() {
        let text = "correct peer.host, or run `ingest-cli peers drain two` with --host on /mnt/peer"
        #expect(reworded(text + " or a peer.") == text + " or a server.")
    }

    @Test func aPeerStaysAPeerIfAServerRunsSeveral() {
        #expect(
            reworded("all peers run on host a", peersAreServers: false)
                == "all peers run on server a")
    }

    @Test func aNameIsNeverReplaced() {
        #expect(reworded("peer host is down", names: ["host"]) == "server host is down")
    }
}
