import HTTPTypes
import IngestAPI

/// A PUT of one file without a length, which its client probably reads from a pipe (RFC 0050).
///
/// A client that retries it sends only the rest of the pipe, and nothing shows that the file is
/// incomplete. So no response to it may invite a retry.
enum PipedFile {
    /// What curl, wget and urllib3 retry.
    private static let retriedStatuses: Set = [408, 429, 500, 502, 503, 504]

    /// It depends only on the head, because even an unauthorized client may have sent bytes.
    static func isSent(by head: HTTPRequest) -> Bool {
        let target = head.path ?? ""
        guard head.method == .put, target.hasPrefix(APIPath.add + "/"),
            head.headerFields.contains(.transferEncoding)
        else { return false }
        // An archive marks its own end.
        return !target.drop { $0 != "?" }.dropFirst().split(separator: "&").contains("format=tar")
    }

    /// The same error, with a status that clients do not retry.
    static func withoutRetry(_ given: Problem) -> Problem {
        var problem = given
        problem.retryAfterSeconds = nil
        guard retriedStatuses.contains(problem.code.status) else { return problem }
        problem.replacedStatus = problem.mayBeApplied ? 599 : 424
        let outcome = problem.mayBeApplied ? "The file may have been stored" : "Nothing was stored"
        problem.message +=
            ". \(outcome). A pipe cannot be sent twice, so run its producer again instead of "
            + "retrying this request"
        return problem
    }
}
