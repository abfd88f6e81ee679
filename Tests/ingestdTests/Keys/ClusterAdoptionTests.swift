import Foundation
import PeerRuntime
import PeerTransport
import PosixIO
import Recovery
import ShardStorage
import Testing

@testable import ingestd

/// `init --adopt --cluster` after the loss of a data directory and of the secret.
final class ClusterAdoptionTests {
    private let top = FileSystem.resolved(NSTemporaryDirectory()) + "/adopt-" + UUID().uuidString
    private let new = ClusterSecret.random()
    private let name: String

    /// The cluster `lost` has the disks `a` and `b`, and the cluster `other` has `c`.
    init() async throws {
        for (data, disks) in [("lost", ["a", "b"]), ("other", ["c"])] {
            let flags = disks.map { [top] in "--disk=\(top)/\($0)" }
            try await InitCommand.parse(["--cluster", "--data=\(top)/\(data)"] + flags).run()
        }
        name = try ClusterKeyring.load(from: top + "/lost/cluster.secret").fingerprint
        try FileSystem.removeTree(top + "/lost")
        try FileSystem.savePrivateFile(new.text, as: top + "/new.secret")
    }

    deinit {
        // A leftover in the temporary directory affects no other test.
        try? FileSystem.removeTree(top)
    }

    private func adopt(_ disks: [String], with secret: String) async throws {
        let flags = ["--data=\(top)/data", "--secret-file=\(top)/\(secret)"]
        try await InitCommand.parse(
            ["--adopt", "--cluster"] + flags + disks.map { "--disk=\(top)/\($0)" }
        ).run()
    }

    private func expectRefusal(_ disks: [String], with secret: String, because reason: String)
        async throws
    {
        let labels = try disks.map { try DiskLabel.load(from: "\(top)/\($0)") }
        let error = await #expect(throws: AdoptionError.self) {
            try await self.adopt(disks, with: secret)
        }
        #expect(error?.description.contains(reason) == true)
        #expect(try disks.map { try DiskLabel.load(from: "\(top)/\($0)") } == labels)
        #expect(try FileSystem.loadStatus(top + "/data") == nil)
    }

    @Test func aNewSecretKeepsTheNameSoThatOnlyOwnDisksCanReturn() async throws {
        try await adopt(["a"], with: "new.secret")
        let keyring = try ClusterKeyring.load(from: top + "/data/cluster.secret")
        #expect(keyring.trusted == [new] && keyring.fingerprint == name)

        try await DisksCommand.Add.parse(["--data", top + "/data", top + "/b"]).run()
        let owner = try PeerIdentity.load(from: top + "/data").peer
        #expect(try DiskLabel.load(from: top + "/b")?.owner == owner)
        await #expect(throws: DiskError.self) {
            try await DisksCommand.Add.parse(["--data", self.top + "/data", self.top + "/c"]).run()
        }
    }

    @Test func disksOfTwoClustersAreRefused() async throws {
        try await expectRefusal(["a", "c"], with: "new.secret", because: "different clusters")
    }

    @Test func theSecretFileOfAnotherClusterIsRefused() async throws {
        try await expectRefusal(["a"], with: "other/cluster.secret", because: "another cluster")
        var rotated = try ClusterKeyring.load(from: top + "/other/cluster.secret")
        try rotated.add(new)
        try FileSystem.savePrivateFile(rotated.text, as: top + "/copy.secret")
        try await expectRefusal(["a"], with: "copy.secret", because: "another cluster")
    }
}
