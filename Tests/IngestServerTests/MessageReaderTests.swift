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
}
