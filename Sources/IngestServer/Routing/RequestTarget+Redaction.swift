import IngestAPI

extension RequestTarget {
    /// A raw request target, shortened and without credentials, for logs, traces and errors.
    ///
    /// - Parameter wasAccepted: The request succeeded, so `/tokens/X` named a token by ID or name.
    ///   Otherwise X may be a secret value that was pasted by mistake.
    static func redacted(_ target: String, wasAccepted: Bool = false) -> String {
        let path = target.prefix { $0 != "?" }.split(separator: "/", maxSplits: 1)
        if !wasAccepted, path.count == 2, path[0] == "tokens", mayBeSecret(path[1]) {
            return "/tokens/" + Redaction.placeholder
        }
        return String(Redaction.redact(target).prefix(200))
    }

    /// Whether text is long enough to be the secret value of a token.
    static func mayBeSecret(_ text: some StringProtocol) -> Bool { text.utf8.count >= 16 }
}
