import EtcdClient
import Testing

@testable import ingestd

struct EtcdAccessTests {
    private func access(_ urls: String) throws -> EtcdAccess {
        try EtcdAccess(SettingValues { $0 == "cluster.etcd" ? urls : nil })
    }

    @Test func credentialsAreSeparatedFromEndpoints() throws {
        let parsed = try access("http://ingest:s3cret%2C@:x@one:2379, https://two:2379")
        #expect(parsed.endpoints == ["http://one:2379", "https://two:2379"])
        #expect(parsed.login == EtcdLogin(user: "ingest", password: "s3cret,@:x"))
        #expect(!"\(parsed)".contains("s3cret"))
    }

    @Test(arguments: [
        "u:s3cret@one:2379", "http://u:s3cret,s3cret@one", "http://u:s3cret%@one",
        "http://s3cret@one", "http://u:s3cret@one,http://v:s3cret@two",
    ])
    func anInvalidURLIsReportedWithoutItsPassword(urls: String) {
        let error = #expect(throws: ConfigurationError.self) { try access(urls) }
        #expect(error?.description.contains("s3cret") == false)
    }
}
