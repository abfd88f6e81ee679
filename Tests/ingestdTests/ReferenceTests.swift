import HTTPTypes
import IngestAPI
import Testing

@Suite(.serialized) struct ReferenceTests {
    @Test func numbersAndTagsSelectVersionsOnEveryReadRoute() async throws {
        try await InProcessAPI.run { api in
            let roots = try await api.addVersions("one", "two", "three", to: "d")
            try await api.perform(.put, "/catalog/d/tags/paper?version=2")
            #expect(try await api.send(.get, "/ipfs/d@1/f").text == "one")
            #expect(try await api.send(.get, "/ipfs/d@paper/f").text == "two")
            #expect(try await api.send(.get, "/ipfs/d@latest/f").text == "three")
            #expect(try await api.send(.post, "/api/v0/cat?arg=/ipfs/d@1/f").text == "one")
            #expect(try await api.send(.post, "/api/v0/cat?arg=d/f").text == "three")
            let status = try await api.send(.get, "/pins/d@paper").json(GlobalPinInfo.self)
            #expect(status.cid == roots[1])
            let found = try await api.send(.get, "/resolve?ref=d@paper/f&path=true")
                .json(ResolutionDocument.self)
            #expect(found.root == roots[1] && found.version == 2 && found.path == "f")
        }
    }

    @Test func releasedRoutesKeepTheirErrorCodes() async throws {
        try await InProcessAPI.run(settings: InProcessAPI.namesByOwner) { api in
            try await api.addVersions("admin", to: "d")
            try await api.addVersions("ingest", to: "d", as: "ingest")
            #expect(try await api.send(.get, "/pins/other").isProblem(.badCID))
            #expect(try await api.send(.get, "/resolve?ref=other").isProblem(.pinNotFound))
            #expect(try await api.send(.get, "/pins/d", as: "read").isProblem(.conflict))
            let ambiguous = try await api.send(.get, "/resolve?ref=d", as: "read")
            #expect(ambiguous.isProblem(.ambiguousReference))
            #expect(try await api.send(.get, "/pins/d@9").isProblem(.pinNotFound))
        }
    }

    @Test func theCallersOwnDatasetWins() async throws {
        try await InProcessAPI.run(settings: InProcessAPI.namesByOwner) { api in
            try await api.addVersions("mine", to: "d")
            try await api.addVersions("theirs", to: "d", as: "ingest")
            #expect(try await api.send(.get, "/ipfs/d/f").text == "mine")
        }
    }

    @Test func aPathWithTwoMeaningsShowsHowToSelectEach() async throws {
        try await InProcessAPI.run { api in
            _ = try await api.add(["raw/f": "directory"], "name=lab")
            try await api.addVersions("dataset", to: "lab/raw")
            let reply = try await api.send(.get, "/ipfs/lab/raw/f")
            #expect(reply.isProblem(.ambiguousReference))
            for (path, text) in ["lab@latest/raw/f": "directory", "lab/raw@latest/f": "dataset"] {
                #expect(reply.text.replacing("\\/", with: "/").contains(path))
                #expect(try await api.send(.get, "/ipfs/\(path)").text == text)
            }
            #expect(try await api.send(.get, "/ipfs/lab%2Fraw/f").text == "dataset")
        }
    }

    @Test func aPrefixWithoutTheNextComponentIsDropped() async throws {
        try await InProcessAPI.run { api in
            _ = try await api.add(["clean2/f": "directory"], "name=lab")
            try await api.addVersions("dataset", to: "lab/clean")
            #expect(try await api.send(.get, "/ipfs/lab/clean/f").text == "dataset")
            #expect(try await api.send(.get, "/ipfs/lab/clean/missing").status == 404)
        }
    }
}
