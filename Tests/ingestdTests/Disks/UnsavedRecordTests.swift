import Foundation
import HTTPTypes
import Multiformats
import Testing

@testable import ClusterCore
@testable import ingestd

struct UnsavedRecordTests {
    @Test func addingAStoredRootFailsWhileItsRecordCannotBeRewritten() async throws {
        try await InProcessAPI.run { api in
            let root = try await api.add(["f": "1"], "name=first")
            let target = "/catalog/second/versions?root=\(root)"
            let roots = api.daemon.peer.storage.roots
            let uploads = try await api.daemon.peer.driver.read {
                try $0.contentUploads(of: CID(root))
            }
            let path = roots.path(of: try #require(uploads.first))
            try FileManager.default.removeItem(atPath: path)
            try FileManager.default.createDirectory(
                atPath: path + "/obstacle", withIntermediateDirectories: true)
            #expect(try await api.send(.post, target).status == 500)

            try FileManager.default.removeItem(atPath: path)
            try await api.perform(.post, target)
            let names = try roots.load(uploads[0]).claims.map(\.options.name)
            #expect(names.sorted() == ["first", "second"])
        }
    }
}
