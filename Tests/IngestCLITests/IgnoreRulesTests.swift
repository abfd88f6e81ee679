import Testing

@testable import FileImport
@testable import ingest_cli

struct IgnoreRulesTests {
    private func ignores(_ rules: [String], _ path: String, isDirectory: Bool = false) -> Bool {
        var set = IgnoreRules()
        for rule in rules { set.add(line: Array(rule.utf8)) }
        return set.ignores(
            path.split(separator: "/").map { Array($0.utf8) }, isDirectory: isDirectory)
    }

    @Test(arguments: [
        ("#recycle", "\\#recycle"), ("./results", "/results"),
        ("raw//./notes.txt", "/raw/notes.txt"),
        ("!./a/", "!/a/"), ("cache//", "cache/"), ("*.csv", "*.csv"), ("\\#a", "\\#a"), (".", "."),
    ])
    func anArgumentIsReadAsMeant(argument: String, line: String) {
        #expect(IgnoreRules.line(forArgument: Array(argument.utf8)) == Array(line.utf8))
    }

    @Test(arguments: [
        ("*.o", "a.o", true), ("*.o", "dir/a.o", true), ("*.o", "a.os", false),
        ("/a", "a", true), ("/a", "dir/a", false),
        ("dir/a", "dir/a", true), ("dir/a", "other/dir/a", false),
        ("**/dir/a", "other/dir/a", true), ("**/dir/a", "dir/a", true),
        ("dir/**", "dir/a/b", true), ("dir/**", "dir", false),
        ("a/**/b", "a/b", true), ("a/**/b", "a/x/y/b", true), ("a/**/b", "a/x/c", false),
        ("?.txt", "a.txt", true), ("?.txt", "ab.txt", false),
        ("[a-c]x", "bx", true), ("[!a-c]x", "bx", false), ("[]]", "]", true), ("[", "[", true),
        ("[[:digit:]]x", "1x", true), ("[[:digit:]]x", "ax", false), ("[[:none:]]", "o", false),
        ("[\\]]", "]", true), ("[a-\\c]", "b", true), ("a//b", "a/b", false), ("//a", "a", false),
        ("a\t", "a", false), ("a\\\\ ", "a\\", true),
        ("\\*", "*", true), ("\\*", "a", false), ("\\#a", "#a", true), ("\\!a", "!a", true),
        ("# a", "# a", false), ("", "a", false), ("a  ", "a", true), ("a\\ ", "a ", true),
        ("a*b*c", "a-b-b-c", true), ("a*b*c", "a-c-b", false), ("*", "anything", true),
    ])
    func aRuleMatchesAsInGit(rule: String, path: String, isMatch: Bool) {
        #expect(ignores([rule], path) == isMatch)
    }

    @Test func theLastMatchingRuleDecides() {
        #expect(!ignores(["*.log", "!keep.log"], "keep.log"))
        #expect(ignores(["!keep.log", "*.log"], "keep.log"))
    }

    @Test func aRuleWithASlashAtItsEndIsForDirectoriesOnly() {
        #expect(ignores(["build/"], "build", isDirectory: true))
        #expect(!ignores(["build/"], "build"))
        #expect(ignores(["build/"], "x/build", isDirectory: true))
    }

    @Test func namesAreBytes() {
        var rules = IgnoreRules()
        rules.add(line: [0xFF, 0x2A, 0x0D])
        #expect(rules.ignores([[0xFF, 0xFE]], isDirectory: false))
        #expect(!rules.ignores([[0xC3, 0xBF]], isDirectory: false))
    }

    @Test func manyStarsTakeNoLongerThanTheirNumberTimesTheName() {
        let name = String(repeating: "a", count: 4000)
        #expect(!ignores([String(repeating: "a*", count: 200) + "b"], name))
    }

    @Test(arguments: [true, false], [true, false])
    func anAccentMatchesInEitherForm(isRuleComposed: Bool, isNameComposed: Bool) {
        let typed = isRuleComposed ? "Pr\u{FC}fung" : "Pru\u{308}fung"
        let name = isNameComposed ? "Pr\u{FC}fung" : "Pru\u{308}fung"
        #expect(ignores([typed + "/"], "a/" + name, isDirectory: true))
        #expect(ignores(["/\(typed)/\(typed)*"], "\(name)/Pr\u{FC}fung.csv"))
        #expect(!ignores(["*", "!" + typed], name))
        let rules = IgnoreRules(lines: [Array("/\(typed)/a".utf8)])
        #expect(rules.mayMatch(below: [Array(name.utf8)], isNegated: false))
    }

    @Test func anAccentedRuleDoesNotChangeWhatOthersMatch() {
        #expect(ignores(["\u{FC}", "cafe*"], "cafe\u{301}"))
        #expect(!ignores(["\u{FC}", "cafe*"], "caf\u{E9}"))
    }
}
