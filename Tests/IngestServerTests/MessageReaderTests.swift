import IngestAPI
import PeerRuntime
import Pinset
import Testing

@testable import IngestClient
@testable import IngestServer

/// The client recognizes these errors by their wording, so rewording one changes what it does.
struct MessageReaderTests {
    @Test func aRemovedDatasetIsToldFromARemovedBase() {
        let problem = Problem(CommandRefused(refusal: .catalog(.datasetGone("data"))))
        let error = ClientError.refused(ErrorDocument(problem.code, problem.message))
        #expect(FailureKind(error) == .datasetGone)
    }

    @Test func anUnknownParameterIsRecognized() throws {
        let thrown = #expect(throws: Problem.self) {
            try UnavailableFiles.check(
                [QueryItem(name: "lost", value: "true")], accepting: ["path"])
        }
        let problem = try #require(thrown)
        let document = ErrorDocument(problem.code, problem.message)
        #expect(document.refuses(parameter: "lost") && !document.refuses(parameter: "path"))
    }
}
