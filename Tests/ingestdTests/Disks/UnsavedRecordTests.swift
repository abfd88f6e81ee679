import Foundation
import HTTPTypes
import Multiformats
import Testing

@testable import ClusterCore
@testable import ingestd

struct UnsavedRecordTests {
    @Test(arguments: [true, false])
    func aRepeatedAddFailsWhileTheRootRecordCannotBeRewritten(sendsContent: Bool) async throws {
        try await InProcessAPI.run { api in
            let root = try await api.add(["f": "1"], "name=first")
            func addAgain() async throws -> Bool {
                let reply =
                    sendsContent
                    ? try await api.send(
                        .post, "/add?name=second&stream-channels=false",
                        headers: [.contentType: "multipart/form-data; boundary=b"],
                        body: "--b\r\nContent-Disposition: form-data; name=\"file\"; "
                            + "filename=\"d/f\"\r\n\r\n1\r\n--b--\r\n")
                    : try await api.send(.post, "/catalog/second/versions?root=\(root)")
                return reply.status < 300
            }
            let roots = api.daemon.peer.storage.roots
            let uploads = try await api.daemon.peer.driver.read {
                try $0.contentUploads(of: CID(root))
            }
            let path = roots.path(of: try #require(uploads.first))
            try FileManager.default.removeItem(atPath: path)
            try FileManager.default.createDirectory(
                atPath: path + "/obstacle", withIntermediateDirectories: true)
            #expect(try await !addAgain())

            try FileManager.default.removeItem(atPath: path)
            #expect(try await addAgain())
            let names = try roots.load(uploads[0]).claims.map(\.options.name)
            #expect(names.sorted() == ["first", "second"])
        }
    }
}
