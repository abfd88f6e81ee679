import FileImport
import Synchronization

/// The entries that `--include` and `--exclude` select. Paths are relative to the download's root.
package struct EntrySelection: Sendable {
    /// How much of a directory is selected.
    enum Scope: Sendable {
        case skipped
        /// Only the entries below it that `--include` matches.
        case searched
        /// The directory, and the entries below it that no pattern removes.
        case selected
        /// Everything: no pattern can remove an entry below it.
        case complete
    }

    /// The decision for a link, which does not state the type of its target.
    struct Choice: Sendable {
        /// Also applies to a symlink.
        let takesFile: Bool
        let directoryScope: Scope
        let mayBeDirectory: Bool

        var isSkipped: Bool { !takesFile && !(mayBeDirectory && takes(isDirectory: true)) }

        /// Whether the entry is selected with all its blocks, whatever its type.
        var isComplete: Bool { takesFile && (!mayBeDirectory || directoryScope == .complete) }

        func takes(isDirectory: Bool) -> Bool {
            isDirectory ? directoryScope != .skipped : takesFile
        }
    }

    /// The rules of one option that have matched no entry so far.
    private final class UnusedRules: Sendable {
        private let rules: IgnoreRules
        /// A lock, because entries are visited concurrently.
        let numbers: Mutex<Set<Int>>

        init(_ rules: IgnoreRules) {
            self.rules = rules
            numbers = Mutex(Set(0..<rules.count))
        }

        func note(_ path: [[UInt8]], isDirectory: Bool) {
            guard numbers.withLock({ !$0.isEmpty }) else { return }
            let matching = rules.matchingRules(path, isDirectory: isDirectory)
            numbers.withLock { $0.subtract(matching) }
        }
    }

    /// Without rules, every entry is included.
    let included: IgnoreRules
    private let excluded: IgnoreRules
    private let unusedIncludes: UnusedRules
    private let unusedExcludes: UnusedRules

    package init(included: IgnoreRules = IgnoreRules(), excluded: IgnoreRules = IgnoreRules()) {
        self.included = included
        self.excluded = excluded
        unusedIncludes = UnusedRules(included)
        unusedExcludes = UnusedRules(excluded)
    }

    /// The numbers of the rules that matched no selected entry.
    package var unmatchedIncludes: Set<Int> { unusedIncludes.numbers.withLock { $0 } }
    /// The numbers of the rules that matched no skipped entry.
    package var unmatchedExcludes: Set<Int> { unusedExcludes.numbers.withLock { $0 } }

    func noteSelected(_ path: [[UInt8]], isDirectory: Bool) {
        unusedIncludes.note(path, isDirectory: isDirectory)
    }

    func noteSkipped(_ path: [[UInt8]], mayBeDirectory: Bool) {
        unusedExcludes.note(path, isDirectory: mayBeDirectory)
    }

    var rootScope: Scope { scope(of: [], isIncluded: included.isEmpty) }

    /// - Parameter parent: The scope of the directory at `path`, which holds the link.
    func choice(for name: [UInt8], mayBeDirectory: Bool, in path: [[UInt8]], _ parent: Scope)
        -> Choice
    {
        guard parent != .complete else {
            return Choice(
                takesFile: true, directoryScope: .complete, mayBeDirectory: mayBeDirectory)
        }
        let path = path + [name]
        func isIncluded(isDirectory: Bool) -> Bool {
            included.verdict(path, isDirectory: isDirectory) ?? (parent == .selected)
        }
        return Choice(
            takesFile: !excluded.ignores(path, isDirectory: false)
                && isIncluded(isDirectory: false),
            directoryScope: !mayBeDirectory || excluded.ignores(path, isDirectory: true)
                ? .skipped : scope(of: path, isIncluded: isIncluded(isDirectory: true)),
            mayBeDirectory: mayBeDirectory)
    }

    private func scope(of directory: [[UInt8]], isIncluded: Bool) -> Scope {
        guard isIncluded else {
            return included.mayMatch(below: directory, isNegated: false) ? .searched : .skipped
        }
        let mayLoseEntries =
            excluded.mayMatch(below: directory, isNegated: false)
            || included.mayMatch(below: directory, isNegated: true)
        return mayLoseEntries ? .selected : .complete
    }
}
