extension HealthReport {
    /// Selects `inServerTerms` on `GET /health/report`. Released daemons ignore it.
    package static let serverTerms = QueryItem(name: "terms", value: "server")

    /// The summary and the notes as terminals and the web UI show them, where a host is a server.
    /// Scripts get the released sentences.
    ///
    /// - Parameters:
    ///   - peersAreServers: No host has several peers, so a peer is a server too.
    ///   - names: Labels that users chose. A word that occurs in one of them is never replaced.
    package func inServerTerms(peersAreServers: Bool, names: [String]) -> HealthReport {
        var terms = ["host": "server", "hosts": "servers"]
        if peersAreServers { terms.merge(["peer": "server", "peers": "servers"]) { $1 } }
        let subjects = issues.flatMap { issue in
            issue.roots.map(\.name) + (issue.drafts ?? []) + (issue.disks ?? []).map(\.path)
        }
        for name in names + subjects {
            for word in name.split(separator: " ") { terms[String(Self.stem(of: word))] = nil }
        }
        func reworded(_ text: String) -> String { Self.replacing(terms, in: text) }

        var report = self
        report.notes = notes.map(reworded)
        guard var summary else { return report }
        for (index, cause) in summary.causes.enumerated() {
            summary.causes[index].message = reworded(cause.message)
            summary.causes[index].effects = cause.effects.map(reworded)
            summary.causes[index].advice = reworded(cause.advice)
        }
        if let toleratedFailures, !summary.data.isCritical {
            summary.data.message = "all readable, and survives \(toleratedFailures.phrase)"
        }
        report.summary = summary
        return report
    }

    /// Leaves `commands` and the names of settings, such as peer.host, unchanged.
    private static func replacing(_ terms: [String: String], in text: String) -> String {
        // This clause quotes the value of a setting.
        if text.hasPrefix("cluster.failure-domain is host") { return text }
        var isInCommand = false
        let words = text.split(separator: " ", omittingEmptySubsequences: false).map { word in
            defer {
                if !word.count(where: { $0 == "`" }).isMultiple(of: 2) { isInCommand.toggle() }
            }
            let stem = stem(of: word)
            guard !isInCommand, let term = terms[String(stem)] else { return String(word) }
            return term + word[stem.endIndex...]
        }
        return words.joined(separator: " ")
    }

    /// A word without the punctuation or the possessive ending that follows it.
    private static func stem(of word: Substring) -> Substring {
        var stem = word
        while let last = stem.last, ",;:.)".contains(last) { stem.removeLast() }
        return stem.hasSuffix("'s")
            ? stem.dropLast(2) : stem.hasSuffix("'") ? stem.dropLast() : stem
    }
}
