extension HealthModel {
    var tokenIssues: [HealthIssue] {
        guard let failure = observed.tokenFileFailure else { return scopeIssues }
        let issue = HealthIssue(
            code: .tokenFileInvalid,
            message: "server \(label(observed.observer)) cannot apply its token file: \(failure)",
            remedy: "correct the file at api.token-file; until then no token is added or changed, "
                + "and deleted lines revoke their tokens only if the file is readable",
            peers: [observed.observer])
        return [issue]
    }

    private var scopeIssues: [HealthIssue] {
        let lines = observed.tokenLinesWithoutScopes.map { "line \($0)" }
        guard !lines.isEmpty else { return [] }
        let issue = HealthIssue(
            code: .tokenFileInvalid,
            message:
                "the token file of server \(label(observed.observer)) has tokens without scopes, "
                + "which grant nothing: \(lines.joined(separator: ", "))",
            remedy: "add scopes such as read,ingest or admin after each of them, in the file at "
                + "api.token-file",
            peers: [observed.observer])
        return [issue]
    }
}
