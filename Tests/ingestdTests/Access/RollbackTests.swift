import IngestAPI
import Testing

/// `POST /catalog/{name}/versions` with `rollback`.
struct RollbackTests {
    @Test func aRollbackStaysInTheDatasetOfItsVersion() async throws {
        try await InProcessAPI.run { api in
            let lab = try await Team(api, query: "name=lab&scopes=read,ingest&dataset=lab-*")
            let other = try await Team(api, scopes: "read,ingest")
            let first = try await lab.add(["a": "1"], "name=lab-data")
            let second = try await lab.add(["b": "2"], "name=lab-data")
            let path = "/catalog/lab-data/versions?root="

            #expect(try await lab.send(.post, path + "\(second)&rollback=1").status == 400)
            #expect(try await lab.send(.post, path + "\(first)&rollback=9").status == 404)
            #expect(try await other.send(.post, path + "\(first)&rollback=1").status == 403)
            #expect(try await api.send(.post, path + "\(first)&rollback=1").status == 400)
            #expect(try await api.send(.get, "/catalog").lines(CatalogEntry.self).count == 1)

            let own = try await lab.send(.post, path + "\(first)&rollback=1")
            #expect(try own.json(CatalogVersion.self).version == 3)
            let admin = try await api.send(.post, path + "\(second)&rollback=2&owner=lab")
            #expect(try admin.json(CatalogVersion.self).version == 4)
        }
    }
}
