import Glibc

/// Which entries of a tree are left out, by rules as in a `.gitignore`.
///
/// Names are bytes. The last rule that matches an entry decides; what is in a directory that is
/// left out is never asked about, so it cannot be taken in again.
package struct IgnoreRules: Sendable {
    /// How patterns treat the two forms in which Unicode writes an accented letter (NFC and NFD).
    package enum Accents: Sendable {
        /// A pattern matches both, because a user cannot see which one a name has.
        case equivalent
        /// A pattern matches only its own bytes, so that a name can be looked up.
        case exact
    }

    private struct Rule {
        /// One pattern for each name of the path; `nil` stands for any number of names.
        var components: [[UInt8]?]
        var isNegated: Bool
        var isForDirectories: Bool
    }

    /// A directory that the leading literal names of some rules lead to.
    private struct Prefix {
        var children: [[UInt8]: Int] = [:]
        /// The rules that end here, or continue with a wildcard.
        var rules: [Int] = []
        /// Whether a plain or a negated rule continues with one of `children`.
        var continuesPlain = false
        var continuesNegated = false
    }

    private var rules: [Rule] = []
    /// A tree, whose root is the first element. An entry is tested only against the rules on its path.
    private var prefixes = [Prefix()]
    /// The rules for one literal name at any depth, which are not in `prefixes`.
    private var rulesByName: [[UInt8]: [Int]] = [:]
    private var hasPlainName = false
    private var hasNegatedName = false
    private let accents: Accents
    /// The numbers of the rules that are stored in composed form, and also tested against that form.
    private var composedRules: Set<Int> = []

    package init(lines: [[UInt8]] = [], accents: Accents = .equivalent) {
        self.accents = accents
        for line in lines { add(line: line) }
    }

    package var isEmpty: Bool { rules.isEmpty }

    /// Rules are numbered from 0 in the order in which they were added.
    package var count: Int { rules.count }

    /// Adds one rule; comments and blank lines are none.
    package mutating func add(line: [UInt8]) {
        var text = Self.trimmed(line)
        guard let first = text.first, first != UInt8(ascii: "#") else { return }
        let isNegated = first == UInt8(ascii: "!")
        if isNegated { text.removeFirst() }
        let slash = UInt8(ascii: "/")
        let isForDirectories = text.last == slash
        if isForDirectories { text.removeLast() }
        guard !text.isEmpty else { return }
        if accents == .equivalent, let composed = text.composingAccents() {
            composedRules.insert(rules.count)
            text = composed
        }
        // A slash at the start or in the middle ties the rule to the top.
        let isAnchored = text.contains(slash)
        if text.first == slash { text.removeFirst() }
        // Between two slashes is a name of no bytes, which nothing has.
        let names = text.split(separator: slash, omittingEmptySubsequences: false)
        var components: [[UInt8]?] = names.map {
            $0.elementsEqual("**".utf8) ? nil : Array($0)
        }
        if !isAnchored { components.insert(nil, at: 0) }
        // "a/**" means what is in a, not a itself.
        if components.last == .some(nil) { components.append(Array("*".utf8)) }
        add(Rule(components: components, isNegated: isNegated, isForDirectories: isForDirectories))
    }

    /// Adds a rule for exactly one path from the top. No character in it is special.
    package mutating func add(path: [[UInt8]]) {
        add(
            Rule(
                components: path.map(NamePattern.escaped), isNegated: false, isForDirectories: false
            ))
    }

    /// Whether an entry is left out.
    ///
    /// - Parameter path: Names from the top of the tree down, the entry's last.
    package func ignores(_ path: [[UInt8]], isDirectory: Bool) -> Bool {
        verdict(path, isDirectory: isDirectory) ?? false
    }

    /// `false` if the last rule that matches the entry is negated; `nil` if none matches.
    package func verdict(_ path: [[UInt8]], isDirectory: Bool) -> Bool? {
        matchingRules(path, isDirectory: isDirectory).max().map { !rules[$0].isNegated }
    }

    /// The numbers of all rules that match an entry, in no particular order.
    package func matchingRules(_ path: [[UInt8]], isDirectory: Bool) -> [Int] {
        let found = rulesMatchingBytes(of: path, isDirectory: isDirectory)
        guard let composed = composedForm(of: path) else { return found }
        let others = composedRules.intersection(
            rulesMatchingBytes(of: composed, isDirectory: isDirectory))
        return Array(others.union(found))
    }

    /// Whether a plain or a negated rule can match any entry below a directory.
    package func mayMatch(below directory: [[UInt8]], isNegated: Bool) -> Bool {
        if mayMatchBytes(below: directory, isNegated: isNegated) { return true }
        return composedForm(of: directory).map { mayMatchBytes(below: $0, isNegated: isNegated) }
            ?? false
    }

    /// `nil` if the path is composed already, or if no rule needs that form.
    private func composedForm(of path: [[UInt8]]) -> [[UInt8]]? {
        guard !composedRules.isEmpty else { return nil }
        let composed = path.map { $0.composingAccents() ?? $0 }
        return composed == path ? nil : composed
    }

    private func rulesMatchingBytes(of path: [[UInt8]], isDirectory: Bool) -> [Int] {
        guard !rules.isEmpty, let name = path.last else { return [] }
        var found = rulesByName[name] ?? []
        for prefix in prefixes(along: path) {
            for number in prefix.rules where Self.matches(rules[number].components[...], path[...])
            {
                found.append(number)
            }
        }
        return isDirectory ? found : found.filter { !rules[$0].isForDirectories }
    }

    private func mayMatchBytes(below directory: [[UInt8]], isNegated: Bool) -> Bool {
        let visited = prefixes(along: directory)
        if visited.count > directory.count, let own = visited.last,
            isNegated ? own.continuesNegated : own.continuesPlain
        {
            return true
        }
        return wildcardMayMatch(below: directory, among: visited, isNegated: isNegated)
    }

    /// The only names in a directory that a plain rule can match or lead through.
    ///
    /// - Returns: `nil` if a rule may also match other names.
    package func literalNames(in directory: [[UInt8]]) -> [[UInt8]]? {
        guard composedRules.isEmpty else { return nil }
        let visited = prefixes(along: directory)
        if wildcardMayMatch(below: directory, among: visited, isNegated: false) { return nil }
        return visited.count > directory.count ? visited.last.map { Array($0.children.keys) } : []
    }

    private func wildcardMayMatch(
        below directory: [[UInt8]], among visited: [Prefix], isNegated: Bool
    ) -> Bool {
        if isNegated ? hasNegatedName : hasPlainName { return true }
        return visited.lazy.flatMap(\.rules).contains { number in
            let rule = rules[number]
            guard rule.isNegated == isNegated else { return false }
            for (component, name) in zip(rule.components, directory) {
                guard let pattern = component else { return true }
                guard NamePattern.matches(pattern, name) else { return false }
            }
            return rule.components.count > directory.count
        }
    }

    /// The root, and then one prefix for each name for as long as there is one.
    private func prefixes(along path: [[UInt8]]) -> [Prefix] {
        var visited = [prefixes[0]]
        for name in path {
            guard let next = visited.last?.children[name] else { break }
            visited.append(prefixes[next])
        }
        return visited
    }

    private mutating func add(_ rule: Rule) {
        defer { rules.append(rule) }
        let names = rule.components.map { $0.flatMap(NamePattern.literal) }
        if names.count == 2, rule.components[0] == nil, let name = names[1] {
            rulesByName[name, default: []].append(rules.count)
            if rule.isNegated { hasNegatedName = true } else { hasPlainName = true }
            return
        }
        var index = 0
        for case let name? in names.prefix(while: { $0 != nil }) {
            if rule.isNegated {
                prefixes[index].continuesNegated = true
            } else {
                prefixes[index].continuesPlain = true
            }
            let child = prefixes[index].children[name] ?? prefixes.count
            if child == prefixes.count {
                prefixes[index].children[name] = child
                prefixes.append(Prefix())
            }
            index = child
        }
        prefixes[index].rules.append(rules.count)
    }

    /// Without the carriage return of a foreign line end and blanks that no backslash protects.
    private static func trimmed(_ line: [UInt8]) -> [UInt8] {
        let text = line.last == UInt8(ascii: "\r") ? line.dropLast() : line[...]
        var (next, end) = (0, 0)
        while next < text.count {
            let isProtected = text[next] == UInt8(ascii: "\\")
            if isProtected || text[next] != UInt8(ascii: " ") { end = next + 1 }
            next += 1
            if isProtected, next < text.count { (next, end) = (next + 1, next + 1) }
        }
        return Array(text[..<end])
    }

    private static func matches(
        _ patterns: ArraySlice<[UInt8]?>, _ names: ArraySlice<[UInt8]>
    ) -> Bool {
        guard let first = patterns.first else { return names.isEmpty }
        let rest = patterns.dropFirst()
        if let pattern = first {
            guard let name = names.first, NamePattern.matches(pattern, name) else {
                return false
            }
            return matches(rest, names.dropFirst())
        }
        if rest.count == 1, rest.first != .some(nil) { return matches(rest, names.suffix(1)) }
        return (names.startIndex...names.endIndex).contains { matches(rest, names[$0...]) }
    }
}

/// Shell patterns for one name: `*`, `?`, `[a-z]`, `[!a-z]`, `[[:digit:]]`, and `\` before what is meant
/// literally.
enum NamePattern {
    private static let backslash = UInt8(ascii: "\\")
    private static let wildcards = Array("*?[".utf8)

    /// The pattern that matches only `name`.
    static func escaped(_ name: [UInt8]) -> [UInt8] {
        name.flatMap { $0 == backslash || wildcards.contains($0) ? [backslash, $0] : [$0] }
    }

    /// The only name that a pattern matches; `nil` if it has a wildcard.
    static func literal(_ pattern: [UInt8]) -> [UInt8]? {
        var rest = pattern[...]
        var name: [UInt8] = []
        while let first = rest.first {
            guard !wildcards.contains(first), let byte = takeLiteral(&rest) else { return nil }
            name.append(byte)
        }
        return name
    }

    /// The programs keep the C locale, so a wildcard stands for bytes.
    static func matches(_ pattern: [UInt8], _ name: [UInt8]) -> Bool {
        func terminated(_ bytes: [UInt8]) -> [CChar] { bytes.map(CChar.init(bitPattern:)) + [0] }
        return fnmatch(terminated(pattern), terminated(name), 0) == 0
    }

    private static func takeLiteral(_ pattern: inout ArraySlice<UInt8>) -> UInt8? {
        if pattern.first == UInt8(ascii: "\\") { pattern = pattern.dropFirst() }
        return pattern.popFirst()
    }
}
