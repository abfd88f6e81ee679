import IngestAPI
import PosixIO
import Yams

/// Where settings come from.
extension SettingValues {
    /// Reads the settings: flags before environment before file before defaults.
    ///
    /// - Parameters:
    ///   - flags: Setting names with the values given on the command line.
    ///   - file: The configuration file; may be missing unless `fileIsRequired`.
    static func load(
        flags: [String: String], file: String, fileIsRequired: Bool, environment: [String: String]
    ) throws -> SettingValues {
        try checkVariables(environment.keys)
        let exists = try FileSystem.loadStatus(file) != nil
        let text = exists || fileIsRequired ? try readText(file) : nil
        let saved = try text?.values() ?? [:]
        let variables = Setting.all.filter { environment[$0.variable] != nil }.map(\.name)
        let overridden = Set(variables + flags.keys)
        var values = SettingValues(file: file, overridden: overridden) { name in
            flags[name] ?? environment[Setting.variable(of: name)] ?? saved[name]
        }
        if let text, !text.isMarked {
            let outdated = try text.outdatedSettings().filter { !overridden.contains($0.name) }
            values.upgrade = ConfigurationUpgrade(path: file, outdated: outdated)
        }
        return values
    }

    /// A misspelt variable would silently leave its default in force.
    ///
    /// Those of no section are not ours to judge, nor are those that orchestrators set for services with
    /// such names: `INGESTD_PORT`, `INGESTD_API_SERVICE_HOST`, `INGESTD_PEER_PORT_9096_TCP`.
    private static func checkVariables(_ names: some Sequence<String>) throws {
        let known = Setting.all.map(\.variable)
        // Released versions ignore names such as `INGESTD_DATA_DIR`, so those must stay valid.
        let sections = Set(Setting.all.map { Setting.variable(of: $0.section) + "_" })
            .subtracting(["INGESTD_DATA_"]).union(["INGESTD_DATA_MEM"])
        for name in names.sorted() where !known.contains(name) {
            guard sections.contains(where: name.hasPrefix), !name.contains("_SERVICE_"),
                !name.contains("_PORT")
            else { continue }
            throw ConfigurationError.unknownKey(
                name, nearest: EditDistance.nearest(to: name, among: known), path: "the environment"
            )
        }
    }

    /// The values of a configuration file that apply, by setting name.
    static func readFile(_ path: String) throws -> [String: String] {
        try readText(path).values()
    }

    private static func readText(_ path: String) throws -> ConfigurationText {
        let contents = try FileSystem.loadFile(path, byteLimit: ConfigurationEdit.byteLimit)
        return try ConfigurationText(decoding: contents, path: path)
    }

    /// A misspelt key, or a value of another form, would silently leave its default in force.
    ///
    /// - Parameters:
    ///   - path: Names the file in errors.
    ///   - hasInvalidUTF8: Whether U+FFFD in the text stands for other bytes of the file.
    /// - Returns: The values by setting name. A YAML null counts as not set.
    static func parse(_ text: String, path: String, hasInvalidUTF8: Bool = false) throws
        -> [String: String]
    {
        let root: Node?
        do {
            root = try Yams.compose(yaml: text)
        } catch {
            // The parser quotes the offending line, which may contain a password.
            let lines = "\(error)".split(separator: "\n").map { EtcdAccess.redacted(String($0)) }
            throw ConfigurationError.malformedFile(
                path: path, reason: lines.joined(separator: "\n"))
        }
        guard let root, !isNull(root) else { return [:] }
        guard let sections = root.mapping else {
            throw ConfigurationError.malformedFile(
                path: path, reason: "it must consist of sections such as 'api:'")
        }
        let known = Setting.all.map(\.name)
        let knownSections = Set(Setting.all.map(\.section)).sorted()
        func place(_ key: Node) -> String { key.mark.map { "\(path), line \($0.line)" } ?? path }
        var values: [String: String] = [:]
        for (key, value) in sections {
            let section = key.string ?? "?"
            guard knownSections.contains(section) else {
                throw ConfigurationError.unknownKey(
                    section, nearest: EditDistance.nearest(to: section, among: knownSections),
                    path: place(key))
            }
            if isNull(value) || value.scalar?.string.isEmpty == true { continue }
            guard let settings = value.mapping else {
                throw ConfigurationError.notASection(section, path: place(key))
            }
            for (key, value) in settings {
                let name = "\(section).\(key.string ?? "?")"
                guard known.contains(name) else {
                    throw ConfigurationError.unknownKey(
                        name, nearest: EditDistance.nearest(to: name, among: known),
                        path: place(key))
                }
                guard let scalar = value.scalar else {
                    throw ConfigurationError.notAValue(name, path: place(key))
                }
                if hasInvalidUTF8, scalar.string.unicodeScalars.contains("\u{FFFD}") {
                    throw ConfigurationError.malformedFile(
                        path: place(key),
                        reason: "\(name) is not valid UTF-8; save the file as UTF-8 text")
                }
                if !isNull(value) { values[name] = scalar.string }
            }
        }
        return values
    }

    private static func isNull(_ node: Node) -> Bool {
        guard let scalar = node.scalar, scalar.style == .plain else { return false }
        return ["", "~", "null", "Null", "NULL"].contains(scalar.string)
    }
}
