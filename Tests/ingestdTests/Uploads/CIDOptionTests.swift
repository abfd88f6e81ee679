import HTTPTypes
import IngestAPI
import Multiformats
import Pinset
import Testing

@testable import IngestServer
@testable import ingestd

/// The CID options that a new version takes from an earlier one.
struct CIDOptionTests {
    /// No profile has this chunker, so the options cannot be inferred from a root.
    private static let options = "profile=unixfs-v1-2025&chunker=size-4"
    private static let files = ["a": "0123456789"]

    @Test(arguments: [
        ("", options), ("hash=blake3", "profile=unixfs-v1-2025&hash=blake3&chunker=size-4"),
        ("chunker=size-5", "profile=unixfs-v1-2025&chunker=size-5"),
        ("profile=unixfs-v1-2025", "profile=unixfs-v1-2025"),
        ("profile=unixfs-v0-2015", "profile=unixfs-v0-2015"),
        ("cid-version=0&chunker=size-262144", "profile=unixfs-v0-2015"),
    ])
    func anAddInheritsTheOptionsThatItOmits(given: String, expected: String) async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(["old": "old"], "name=data&" + Self.options)
            let root = try await api.addTree(Self.files, "name=data&" + given)
            #expect(try await api.newestVersion(of: "data").cidOptions == expected)
            #expect(try await api.addTree(Self.files, expected) == root)
        }
    }

    @Test func aResumableUploadInheritsThemButKubosRouteDoesNot() async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(Self.files, "name=data&" + Self.options)
            let upload = try await api.send(
                .post, "/uploads?name=data&filename=f&wrap-with-directory=true",
                headers: [.uploadComplete: "?1"], body: "0123456789")
            let plain = try await api.addTree(["f": "0123456789"], Self.options)
            #expect(try upload.json(AddedOutput.self).cid == plain)

            _ = try await api.send(
                .post, "/api/v0/add?name=data&w=true",
                headers: [.contentType: "multipart/form-data; boundary=b"],
                bytes: InProcessAPI.form(Self.files))
            #expect(try await api.newestVersion(of: "data").cidOptions == "profile=unixfs-v0-2015")
        }
    }

    @Test func anOptionThatContradictsAnInheritedOneIsRefused() async throws {
        try await InProcessAPI.run { api in
            try await api.addTree(Self.files, "name=data&preserve-mode=true")
            let reply = try await api.post(
                Self.files, "name=data&wrap-with-directory=true&raw-leaves=true")
            #expect(reply.isProblem(.badParameter) && reply.text.contains("inherits"))
            #expect(try await api.versionNumbers(of: "data") == [1])
        }
    }

    @Test(arguments: [
        ("data", "/catalog/data/versions?rollback=1&root="),
        ("data", "/catalog/data/versions?root="),
        ("data", "/pins/ROOT?fetch=true&name=data&source=data@1&rollback=true"),
        ("copy", "/pins/ROOT?fetch=true&name=copy&source=data@1"),
    ])
    func aVersionWithAStoredRootOutlivesItsSource(name: String, request: String) async throws {
        try await InProcessAPI.run { api in
            let root = try await api.addTree(Self.files, "name=data&" + Self.options)
            try await api.addTree(["a": "other"], "name=data&profile=unixfs-v0-2015")
            let target =
                request.hasSuffix("=") ? request + root : request.replacing("ROOT", with: root)
            try await api.perform(.post, target)
            try await api.perform(.delete, "/catalog/data/versions/1?keep-for=none")

            #expect(try await api.newestVersion(of: name).cidOptions == Self.options)
            try await api.put(["b": "9876543210"], "name=\(name)&target=/")
            try await api.expectTree(
                ["a": "0123456789", "b": "9876543210"], in: name, Self.options)
        }
    }

    @Test func aRollbackWithoutRecordedOptionsHasThoseOfItsSource() async throws {
        try await InProcessAPI.run { api in
            let root = try await api.addTree(Self.files, "name=data&" + Self.options)
            try await api.addTree(["a": "other"], "name=data&profile=unixfs-v0-2015")
            // The command of a rollback in release 0.9.0.
            let source = try #require(try await api.liveClaims(on: root).first)
            let intent = AddIntent(
                isAdmin: true, setsReplicationMin: false, setsReplicationMax: false)
            try await api.daemon.peer.driver.perform(
                .catalog(.claimRoot(try CID(root), source.options, intent)))
            #expect(try await api.newestVersion(of: "data").cidOptions == nil)

            let entry = try await api.send(.get, "/catalog/data").json(CatalogEntry.self)
            #expect(entry.latest?.version == 3 && entry.latest?.cidOptions == Self.options)
            try await api.put(["b": "9876543210"], "name=data&target=/")
            try await api.expectTree(
                ["a": "0123456789", "b": "9876543210"], in: "data", Self.options)
        }
    }
}
