import IngestAPI

extension Setting {
    /// How to compare the values of a setting that all peers of a cluster should agree on.
    enum Comparison: Sendable {
        case text, flag, number, duration, erasureCode
    }
}

extension SettingValues {
    /// The settings that all peers should agree on, by name. Equivalent values have the same text.
    func shared() throws -> [String: String] {
        var shared: [String: String] = [:]
        for setting in Setting.all {
            shared[setting.name] = setting.normalize(text(setting))
        }
        // It has no effect beside an erasure code.
        if try erasure() != nil { shared[Setting.copies.name] = nil }
        return shared
    }
}

extension Setting {
    /// A value that does not parse, such as an empty one or `auto`, is compared as a word.
    fileprivate func normalize(_ value: String) -> String? {
        let word = TextFile.trimmed(value).lowercased()
        switch comparedAs {
        case nil: return nil
        case .text: return value
        case .flag: return word
        case .number: return Int(word)?.description ?? word
        case .duration: return parseDuration(word).map(text(of:)) ?? word
        case .erasureCode: return (try? ErasureParameters(parsing: word))?.description ?? word
        }
    }

    /// In the largest unit that loses nothing.
    private func text(of duration: Duration) -> String {
        if isRetentionPeriod { return RetentionPeriod.text(duration) }
        let (seconds, attoseconds) = duration.components
        let units: [(name: String, seconds: Int64)] = [
            ("d", 86_400), ("h", 3600), ("m", 60), ("s", 1),
        ]
        guard attoseconds == 0, let unit = units.first(where: { seconds % $0.seconds == 0 }) else {
            return GoDuration.text(duration)
        }
        return "\(seconds / unit.seconds)\(unit.name)"
    }
}
