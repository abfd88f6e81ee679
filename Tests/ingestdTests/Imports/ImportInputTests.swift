import FileImport
import Foundation
import IngestAPI
import Testing

@testable import ImportService
@testable import ingestd

struct ImportInputTests {
    private static let digest = String(repeating: "ab", count: 32)

    /// The path of each entry, with a star if it has the digest.
    private func entries(_ list: String) throws -> [String] {
        var format = ListFormat()
        return try list.replacing("SUM", with: Self.digest).split(separator: "\n").compactMap {
            try format.read(String($0)).map(ListEntry.init)?.object
        }.map { $0.name.lossyText + ($0.sha256 == Self.digest ? "*" : "") }
    }

    @Test(arguments: [
        ("http://h/a", "a"), ("http://h/a SUM", "a*"), ("http://h/a b SUM", "b*"),
        ("http://h/a d/", "d/a"),
        ("http://h/a\t\tSUM", "a*"), ("http://h/a \t b c ", "b c"),
        ("\"http://h/a\" \"b \"\"c\"", "b \"c"),
        ("SUM  http://h/a", "a*"), ("SUM *http://h/a", "a*"), ("http://h/a ./#b", "#b"),
        ("URL\nhttp://h/a", "a"), ("sha256,url,name\nSUM,\"http://h/a,b\",c d", "c d*"),
        ("http://h/a,b", "a,b"), ("url;path\nhttp://h/a,b;c,d", "c,d"),
        ("sep=;\nurl;path\nhttp://h/a;b", "b"),
        ("# list\npath,url\n# first\n#1,http://h/a\n,", "#1"),
        ("#http://h/b\nhttp://h/a", "a"), ("http://h/a sha256:SUM", "a*"),
        ("http://h/a b SHA-256=SUM", "b*"), ("http://h/a ./2024", "2024"),
        ("http://h/12 12", "12"), ("http://h/a year=2024/a", "year=2024/a"),
    ])
    func aListIsUnderstood(list: String, entry: String) throws {
        #expect(try entries(list) == [entry])
    }

    @Test(arguments: [
        "s3://b/key", "http://h/", "http://h/ d/", "http://h/a ../b", "http://h/a b 12", "a b c d",
        "http://h/a #old", "http://h/a http://h/b", "http://h/a \"b", "http://h/a 'b'", "url,md5",
        "http://h/a 0123456789abcdef0123456789abcdef", "url,name\nhttp://h/a,b,c",
        "http://h/a\nurl", "http://h/a md5:0123456789abcdef0123456789abcdef",
        "http://h/a out=a.csv",
        "http://h/a 1048576", "http://h/a 1048576 SUM", "http://h/a 1B2M2Y8AsgTpgAmY7PhCfg==",
        "http://h/a sha256:12",
    ])
    func anAmbiguousListIsRefused(list: String) {
        #expect(throws: (any Error).self) { try entries(list) }
    }

    private func account(_ config: String, _ variables: [String: String] = [:]) throws -> S3Account
    {
        let path = NSTemporaryDirectory() + "aws-" + UUID().uuidString
        // A leftover file does not affect other tests.
        defer { try? FileManager.default.removeItem(atPath: path) }
        try config.write(toFile: path, atomically: true, encoding: .utf8)
        return try S3Account(environment: variables.merging(["AWS_CONFIG_FILE": path]) { $1 })
    }

    @Test func theAWSConfigurationIsReadWithItsSectionsAndNesting() throws {
        let found = try account(
            """
            \u{FEFF}[profile default]
            aws_access_key_id: key
            aws_secret_access_key = secret
            region = eu-west-1
            sts =
              region = other
            endpoint_url = http://127.0.0.1:1
            services = store
            [services store]
            s3 =
              endpoint_url = http://127.0.0.1:2
            dynamodb =
              endpoint_url = http://127.0.0.1:3
            """)
        #expect(found.keys?.accessKey == "key" && found.region == "eu-west-1")
        #expect(found.endpoint?.origin == "http://127.0.0.1:2")
    }

    @Test(arguments: [
        ("credential_process = x", "credential_process"), ("role_arn = x", "role_arn"),
        ("services = x", "[services x]"), ("aws_access_key_id = k", "aws_secret_access_key"),
        ("region = a # b", "region"), ("region = a\n  output = b", "line 3"), ("region", "line 2"),
    ])
    func anUnsupportedAWSSettingIsRefusedByName(lines: String, name: String) {
        let error = #expect(throws: ImportFailure.self) { try account("[default]\n" + lines) }
        #expect(error?.description.contains(name) == true)
    }

    @Test func aMissingAWSProfileIsRefused() {
        #expect(throws: ImportFailure.self) { try account("[default]", ["AWS_PROFILE": "lab"]) }
    }

    @Test func aMoveToADirectoryThatWasListedIsReported() async throws {
        let (files, top) = (FileManager.default, NSTemporaryDirectory() + "move-\(UUID())")
        // A leftover directory does not affect other tests.
        defer { try? files.removeItem(atPath: top) }
        try files.createDirectory(atPath: top + "/running/job", withIntermediateDirectories: true)
        var settings = ImportSettings()
        settings.sources = [try SourceURL("file://\(top)/")]
        let source = try await DirectorySource.open(
            settings.sources[0], permission: SourcePermission(settings, token: nil),
            privatePaths: [], ignoring: IgnoreRules())
        var changed: [String] = []
        try await source.list { item in
            if case .changedDirectory(let name) = item { changed.append(name.lossyText) }
            guard case .object(let object) = item, object.name.lossyText == "running" else {
                return
            }
            // File times come from a clock that lags by up to one tick.
            let now = FileClock.now
            var coarse = timespec()
            while (coarse.tv_sec, coarse.tv_nsec) <= (now.tv_sec, now.tv_nsec) {
                clock_gettime(CLOCK_REALTIME_COARSE, &coarse)
            }
            try files.moveItem(atPath: top + "/running/job", toPath: top + "/job")
        }
        #expect(changed == ["running"])
    }

    @Test func whatMayHaveMovedDuringTheListingCountsAsLeftOut() throws {
        let objects = try SortedObjects(
            of: SourceURL("file:///share/"), to: DatasetPath(), cidOptions: "",
            ignoring: IgnoreRules(),
            scratch: ImportWorkshop.makeScratch())
        try objects.add(.vanished(name: Array("a".utf8)))
        try objects.add(.changedDirectory(name: Array("d".utf8)))
        #expect(objects.report.skipped.count == 2)
    }

    @Test func anIdentityHasNoSecrets() throws {
        let url = try SourceURL("http://u:p@h/a?v=1&X-Amz-Signature=2&sig=3&se=4")
        #expect(url.identity() == "http://h/a?v=1")
        #expect(url.identity(isFormer: true) == "http://h/a?v=1&sig=3&se=4")
        #expect(try SourceURL("http://h/a?se=4").identity() == "http://h/a?se=4")
    }

    @Test func aBurstOfRefusalsHalvesTheLimitOnce() async throws {
        let (limits, key) = (RequestLimits(), RequestLimits.Key(owner: nil, origin: "h"))
        var slots: [RequestLimits.Slot] = []
        for _ in 0..<8 { slots.append(try await limits.acquire(key)) }
        #expect(slots.allSatisfy { $0.noteRefusal() })
        slots = []
        for _ in 0..<4 { slots.append(try await limits.acquire(key)) }
        let fifth = Task { try await limits.acquire(key) }
        fifth.cancel()
        await #expect(throws: CancellationError.self) { try await fifth.value }
        _ = try await limits.acquire(.init(owner: "other", origin: "h"))
        withExtendedLifetime(slots) {}
    }

    @Test func durationsWithoutAUnitGetWarnings() {
        let given = ["audit.retention": "400", "locks.max": "3653", "backup.interval": "86400"]
        let warnings = SettingValues { given[$0] }.unitWarnings
        #expect(
            warnings.map { $0.prefix { $0 != " " } }.sorted() == ["audit.retention", "locks.max"])
    }
}
