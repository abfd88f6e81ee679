import IngestAPI

/// The text of a configuration file, with line edits that keep its comments and layout.
///
/// Releases up to 0.9.0 wrote every default as a value. Only a file with the format mark therefore
/// shows which values the operator has chosen (RFC 0055).
struct ConfigurationText {
    private static let markPrefix = "# ingestd-format:"
    static let mark = markPrefix + " 2"
    fileprivate static let explainedMark = [
        "# A setting that is commented out has its default. To change it, remove the leading #.",
        "# Keep the next line: without it, a value that equals the default of 0.9.0 counts as unset.",
        mark,
    ]

    private var lines: [String]
    /// The lines that are not valid UTF-8, as they are in the file. Only their comments may be invalid.
    private var invalidLines: [[UInt8]] = []
    /// Names the file in errors.
    private let path: String

    init(_ text: String, path: String) {
        lines = text.split(separator: "\n", omittingEmptySubsequences: false).map(String.init)
        self.path = path
    }

    init(decoding bytes: [UInt8], path: String) throws {
        let text: [UInt8]
        do {
            text = try TextFile.normalized(bytes)
        } catch {
            throw ConfigurationError.malformedFile(path: path, reason: "\(error)")
        }
        self.init(String(decoding: text, as: UTF8.self), path: path)
        invalidLines = text.split(separator: UInt8(ascii: "\n")).map { Array($0) }.filter {
            String(validating: $0, as: UTF8.self) == nil
        }
    }

    var text: String { lines.joined(separator: "\n") }

    /// The contents to save. An unedited line keeps its bytes.
    var bytes: [UInt8] {
        var originals = invalidLines
        let saved = lines.map { line -> [UInt8] in
            let index = originals.firstIndex { String(decoding: $0, as: UTF8.self) == line }
            return index.map { originals.remove(at: $0) } ?? Array(line.utf8)
        }
        return Array(saved.joined(separator: [UInt8(ascii: "\n")]))
    }

    var isMarked: Bool { lines.contains { TextFile.trimmed($0).hasPrefix(Self.markPrefix) } }

    /// The values that apply, by setting name.
    func values() throws -> [String: String] {
        let outdated = try outdatedSettings().map(\.name)
        return try writtenValues().filter { !outdated.contains($0.key) }
    }

    /// The settings whose value does not apply, because it is a default that has since changed.
    func outdatedSettings() throws -> [Setting] {
        try unchosenSettings().filter { $0.previousDefault != nil }
    }

    /// The text with the mark, and with the defaults of earlier releases as comments.
    ///
    /// - Returns: `nil` if line edits cannot achieve that, as in JSON or with YAML anchors.
    func upgraded() throws -> ConfigurationText? {
        if isMarked { return self }
        guard lines.first(where: Self.hasContent)?.hasPrefix("{") != true else { return nil }
        var result = self
        var expected = try writtenValues()
        for setting in try unchosenSettings() {
            if setting.previousDefault != nil, let entry = result.entry(of: setting) {
                let value = Setting.scalar(setting.defaultValue)
                let note = "# Since release 0.10.0, the default is \(value)."
                let indent = Self.indent(of: result.lines[entry.lowerBound])
                result.lines.insert(indent + note, at: entry.lowerBound)
            }
            result.unset(setting)
            expected[setting.name] = nil
        }
        result.lines.insert(contentsOf: Self.explainedMark, at: 0)
        // A result that does not parse is as useless as a wrong one.
        return (try? result.writtenValues()) == expected ? result : nil
    }

    // MARK: Edits

    /// Replaces the setting's entry or its commented default, or else adds an entry.
    mutating func set(_ setting: Setting, to value: String) {
        guard let section = section(of: setting) else {
            if lines.last == "" { lines.removeLast() }
            lines += [setting.section + ":", "  " + setting.entry(value), ""]
            return
        }
        let new = indent(in: section) + setting.entry(value)
        let commented = "#" + setting.entry(setting.defaultValue)
        if let entry = entry(of: setting) {
            lines.replaceSubrange(entry, with: [new])
        } else if let line = section.first(where: { TextFile.trimmed(lines[$0]) == commented }) {
            lines[line] = new
        } else {
            lines.insert(new, at: section.lowerBound)
        }
    }

    /// Turns the setting's entry into a comment.
    mutating func unset(_ setting: Setting) {
        guard let entry = entry(of: setting) else { return }
        let indent = Self.indent(of: lines[entry.lowerBound])
        for line in entry where Self.hasContent(lines[line]) {
            lines[line] = indent + "#" + lines[line].dropFirst(indent.count)
        }
    }

    // MARK: Structure

    private func writtenValues() throws -> [String: String] {
        try SettingValues.parse(text, path: path, hasInvalidUTF8: !invalidLines.isEmpty)
    }

    private func unchosenSettings() throws -> [Setting] {
        if isMarked { return [] }
        let written = try writtenValues()
        return Setting.all.filter { written[$0.name] == $0.previousDefault ?? $0.defaultValue }
    }

    /// The lines between the heading of the setting's section and the next heading.
    private func section(of setting: Setting) -> Range<Int>? {
        guard let heading = lines.firstIndex(where: { $0.hasPrefix(setting.section + ":") }) else {
            return nil
        }
        let next = lines[(heading + 1)...].firstIndex { Self.hasContent($0) && $0.first != " " }
        return (heading + 1)..<(next ?? lines.count)
    }

    /// The line with the setting's key, and those that continue its value.
    private func entry(of setting: Setting) -> ClosedRange<Int>? {
        guard let section = section(of: setting) else { return nil }
        let indent = indent(in: section)
        let start = indent + setting.key + ":"
        guard let first = section.first(where: { lines[$0].hasPrefix(start) }) else { return nil }
        let continued = section.filter { $0 > first && Self.hasContent(lines[$0]) }
            .prefix { lines[$0].hasPrefix(indent + " ") }
        return first...(continued.last ?? first)
    }

    private func indent(in section: Range<Int>) -> String {
        lines[section].first(where: Self.hasContent).map(Self.indent) ?? "  "
    }

    private static func indent(of line: String) -> String { String(line.prefix { $0 == " " }) }

    private static func hasContent(_ line: String) -> Bool {
        line.first { !$0.isWhitespace } ?? "#" != "#"
    }
}

extension Setting {
    /// The configuration file that `init` writes: every setting, and what it does.
    ///
    /// - Parameter values: What the operator has chosen, by setting name. The other settings are
    ///   comments, so that they follow the defaults of later releases.
    static func commentedFile(with values: [String: String] = [:]) -> String {
        var lines = [
            "# ingestd configuration. Validate changes with: ingestd check-config",
            "# Precedence: flags, then the environment (INGESTD_API_LISTEN for api.listen), then this file.",
        ]
        lines += ConfigurationText.explainedMark
        var section = ""
        for setting in all {
            if setting.section != section {
                section = setting.section
                lines += ["", section + ":"]
            }
            lines += setting.help.split(separator: "\n").map { "  # \($0)" }
            if setting.comparedAs != nil { lines.append("  # Use the same value on every server.") }
            let chosen = values[setting.name].map(setting.entry)
            lines.append("  " + (chosen ?? "#" + setting.entry(setting.defaultValue)))
        }
        return lines.joined(separator: "\n") + "\n"
    }

    /// The part of its name after the dot.
    fileprivate var key: String { String(name.dropFirst(section.count + 1)) }

    fileprivate func entry(_ value: String) -> String { "\(key): \(Self.scalar(value))" }

    fileprivate static func scalar(_ value: String) -> String {
        if value.isEmpty { return "\"\"" }
        let isPlain =
            value.allSatisfy { $0.isLetter || $0.isNumber || "/.:-_".contains($0) }
            && value.lowercased() != "null" && value.first != "-" && value.last != ":"
        return isPlain ? value : "'" + value.replacing("'", with: "''") + "'"
    }
}
