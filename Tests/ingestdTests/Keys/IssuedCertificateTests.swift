import Foundation
import PeerTransport
import Testing

@testable import ingestd

final class IssuedCertificateTests {
    private let directory = NSTemporaryDirectory() + "keys-" + UUID().uuidString

    deinit {
        // A leftover directory does not affect other tests.
        try? FileManager.default.removeItem(atPath: directory)
    }

    private func initialize(_ arguments: String...) async throws {
        let common = ["--data", directory, "--tls", "one,store.example.org", "--tls", "[fd00::1]"]
        try await InitCommand.parse(common + arguments).run()
    }

    private func load() throws -> IssuedCertificate {
        try #require(try IssuedCertificate(in: directory, configuredPath: directory + "/api.crt"))
    }

    private func text(_ name: String) throws -> String {
        try String(contentsOfFile: directory + "/" + name, encoding: .utf8)
    }

    private func inDays(_ days: Double) -> Date { Date() + days * 86_400 }

    @Test func aNewCertificateHasAllNamesAndLastsAtMost825Days() async throws {
        try await initialize()
        let certificate = try load().certificate
        #expect(Set(certificate.hosts).isSuperset(of: ["one", "store.example.org", "fd00::1"]))
        #expect(certificate.validity.end - certificate.validity.start < 825 * 86_400)
    }

    @Test func anAutomaticRenewalKeepsTheKeyTheNamesAndTheCA() async throws {
        try await initialize()
        let (before, files) = (try load().certificate, try ["api.key", "api-ca.crt"].map(text))
        #expect(try !load().renewIfDue(keyring: nil, at: inDays(700)))
        #expect(try load().renewIfDue(keyring: nil, at: inDays(750)))
        let after = try load().certificate
        #expect(after.hosts == before.hosts && after.validity.end > before.validity.end)
        #expect(try ["api.key", "api-ca.crt"].map(text) == files)
        // The clock was ahead, and has been corrected.
        #expect(try load().renewIfDue(keyring: nil, at: Date()))
    }

    @Test func withoutTheKeyOfItsCAOnlyTheCommandRenewsIt() async throws {
        try await initialize()
        try FileManager.default.removeItem(atPath: directory + "/api-ca.secret")
        let authority = try text("api-ca.crt")
        #expect(try !load().renewIfDue(keyring: nil, at: inDays(900)))
        #expect(try load().replace(for: ["one"], keyring: nil, at: Date()))
        #expect(try text("api-ca.crt") != authority)
        #expect(try !load().replace(for: ["two"], keyring: nil, at: Date()))
    }

    @Test func itFollowsTheSecretInUse() async throws {
        try await initialize("--cluster")
        var keyring = try ClusterKeyring.load(from: directory + "/cluster.secret")
        let (old, new) = (keyring.current, ClusterSecret.random())
        func expectIssuer(_ secret: ClusterSecret, authorityCount: Int) throws {
            #expect(try load().follow(keyring, at: Date()))
            #expect(try APIAuthority(secret).hasSigned(load().certificate))
            #expect(try text("api-ca.crt").ranges(of: "BEGIN CERT").count == authorityCount)
        }
        try keyring.add(new)
        try expectIssuer(old, authorityCount: 2)
        try keyring.use(new)
        try expectIssuer(new, authorityCount: 2)
        keyring.drop()
        try expectIssuer(new, authorityCount: 1)
    }

    @Test func anInterruptedReplacementIsCompleted() async throws {
        try await initialize()
        let issued = try APIAuthority(.random()).issue(for: ["two"], now: Date())
        for (name, text) in [
            ("api.next", issued.keyPEM + "\n\n" + issued.certificatePEM),
            ("api.key", issued.keyPEM),
        ] {
            try text.write(toFile: directory + "/" + name, atomically: true, encoding: .utf8)
        }
        #expect(try load().certificate.hosts == ["two"])
        #expect(!FileManager.default.fileExists(atPath: directory + "/api.next"))
    }
}
