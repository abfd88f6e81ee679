extension HealthModel {
    var tokenIssues: [HealthIssue] {
        guard let failure = observed.tokenFileFailure else { return [] }
        let issue = HealthIssue(
            code: .tokenFileInvalid,
            message: "peer \(label(observed.observer)) cannot apply its token file: \(failure)",
            remedy: "correct the file at api.token-file; until then no token is added or changed, "
                + "and deleted lines revoke their tokens only if the file is readable",
            peers: [observed.observer])
        return [issue]
    }
}
