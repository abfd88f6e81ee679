import ArgumentParser
import FileImport
import IngestClient

/// Options of `get` that select what is saved.
struct SelectionFlags: ParsableArguments {
    @Option(
        parsing: .singleValue,
        help: ArgumentHelp(
            "Save only entries that match this pattern, and what is below them. Repeatable.",
            valueName: "pattern"))
    var include: [RawArgument] = []

    @Option(
        name: [.long, .customLong("ignore")], parsing: .singleValue,
        help: ArgumentHelp(
            "Skip entries that match this pattern, and what is below them. Repeatable.",
            valueName: "pattern"))
    var exclude: [RawArgument] = []

    @Option(help: "File of .gitignore patterns to exclude, one per line.", completion: .file())
    var ignoreRulesPath: RawArgument?

    @Option(
        help: ArgumentHelp(
            "Save only the literal paths in this file, one per line; - for standard input. Exits "
                + "with code 3 if one does not exist.", valueName: "file"), completion: .file())
    var filesFrom: RawArgument?

    var isEmpty: Bool {
        include.isEmpty && exclude.isEmpty && filesFrom == nil && ignoreRulesPath == nil
    }

    func validate() throws {
        for pattern in include
        where IgnoreRules(lines: [IgnoreRules.line(forArgument: pattern.bytes)]).isEmpty {
            throw ValidationError(
                "--include '\(pattern)' is empty; omit it to save everything")
        }
    }
}

/// A selection that can name the options and listed paths that matched nothing.
struct NamedSelection {
    let selection: EntrySelection
    private var includes: [(rule: Int, pattern: RawArgument)] = []
    private var excludes: [(rule: Int, pattern: RawArgument)] = []
    private var listed: [(rules: Range<Int>, number: Int, text: [UInt8])] = []
    private let listPath: RawArgument?

    /// Call it once, because the list may be a pipe.
    init(_ flags: SelectionFlags) throws {
        var included = IgnoreRules(accents: .exact)
        let list = try flags.filesFrom.map { try PathList(TypedFile($0, byteLimit: 256 << 20)) }
        for line in list?.lines ?? [] {
            let first = included.count
            for path in line.spellings {
                if path.isEmpty {
                    included.add(line: Array("/*".utf8))
                } else {
                    included.add(path: path)
                }
            }
            if !line.mayBeComment {
                listed.append((first..<included.count, line.number, line.text))
            }
        }
        let ignored = try IgnorePatterns.load(
            file: flags.ignoreRulesPath.map { try TypedFile($0) }, arguments: flags.exclude)
        var excluded = IgnoreRules(lines: ignored.fileLines.map { Array($0.utf8) })
        includes = Self.add(flags.include, to: &included)
        excludes = Self.add(flags.exclude, to: &excluded)
        listPath = flags.filesFrom
        selection = EntrySelection(included: included, excluded: excluded)
    }

    /// The excluding patterns that have matched nothing so far, and that begin with the destination's
    /// own path, each with what was probably meant.
    func patterns(startingWith destination: Destination) -> [(given: RawArgument, meant: RawPath)] {
        let unmatched = selection.unmatchedExcludes
        return excludes.filter { unmatched.contains($0.rule) }.compactMap { _, pattern in
            destination.remainder(of: pattern).map { (pattern, $0) }
        }
    }

    /// The lines of the list that have selected nothing so far.
    var absentLines: [(number: Int, text: [UInt8])] {
        let unmatched = selection.unmatchedIncludes
        return listed.filter { $0.rules.allSatisfy(unmatched.contains) }.map {
            ($0.number, $0.text)
        }
    }

    /// Names what has matched nothing in the directory `content`.
    ///
    /// - Returns: The outcome for exit code 3, if a listed path is among it.
    func reportUnmatched(in content: RawArgument) -> CommandOutcome? {
        let (includeRules, excludeRules) = (
            selection.unmatchedIncludes, selection.unmatchedExcludes
        )
        for (rule, pattern) in includes where includeRules.contains(rule) {
            let advice =
                pattern.bytes.contains(UInt8(ascii: "[")) ? "; write \\[ for a literal [" : ""
            Console.shared.warn(
                "--include '\(pattern)' selects nothing; patterns are relative to \(content)\(advice)"
            )
        }
        for (rule, pattern) in excludes where excludeRules.contains(rule) {
            Console.shared.warn("--exclude '\(pattern)' skips nothing in \(content)")
        }
        let absent = absentLines
        guard let listPath, !absent.isEmpty else { return nil }
        for line in absent {
            Console.notify(
                "\(listPath), line \(line.number): '\(RawPath(bytes: line.text))' is not in "
                    + "\(content), or is excluded\(PathList.encodingHint(for: line.text))")
        }
        return CommandOutcome(
            .partial,
            "\(absent.count.counting("listed path")) selected nothing; write one path per line, "
                + "relative to \(content)")
    }

    /// - Returns: The patterns that are not negated, with the numbers of their rules.
    private static func add(_ patterns: [RawArgument], to rules: inout IgnoreRules)
        -> [(rule: Int, pattern: RawArgument)]
    {
        patterns.compactMap { pattern in
            let number = rules.count
            rules.add(argument: pattern.bytes)
            let isNamed = rules.count > number && pattern.bytes.first != UInt8(ascii: "!")
            return isNamed ? (number, pattern) : nil
        }
    }
}
