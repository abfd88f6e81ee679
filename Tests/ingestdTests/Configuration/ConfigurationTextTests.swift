import Foundation
import Testing

@testable import ingestd

/// Which values of a file count as chosen, and how its text changes.
struct ConfigurationTextTests {
    private func text(_ text: String) -> ConfigurationText { ConfigurationText(text, path: "file") }

    /// The lines after the mark.
    private func upgrade(_ old: String) throws -> String? {
        try text(old).upgraded()?.text.components(separatedBy: ConfigurationText.mark + "\n").last
    }

    @Test func aNewFileHasOnlyTheChosenValuesEvenIfTheyAreDefaults() throws {
        #expect(try text(Setting.commentedFile()).values() == [:])
        let chosen = ["cluster.copies": "1", "log.level": "info"]
        #expect(try text(Setting.commentedFile(with: chosen)).values() == chosen)
    }

    @Test func removingTheCommentSignOfASettingGivesItsDefault() throws {
        let uncommented = Setting.commentedFile().replacing(/\n  #(?=[a-z])/, with: "\n  ")
        let defaults = Dictionary(
            uniqueKeysWithValues: Setting.all.map { ($0.name, $0.defaultValue) })
        #expect(try text(uncommented).values() == defaults)
    }

    @Test func aGeneratedFileOfAnEarlierReleaseKeepsOnlyWhatWasChanged() throws {
        let chosen = ["cluster.erasure": "4+2", "cluster.refuse-weaker-placement": "true"]
        let defaults = Setting.all.map { ($0.name, $0.previousDefault ?? $0.defaultValue) }
        let written = Dictionary(uniqueKeysWithValues: defaults).merging(chosen) { $1 }
        let old = text(
            Setting.commentedFile(with: written).replacing(ConfigurationText.mark, with: ""))
        #expect(try old.values()["cluster.copies"] == nil)
        let upgraded = try #require(try old.upgraded())
        #expect(upgraded.isMarked)
        #expect(try upgraded.values() == chosen)
        #expect(try upgraded.upgraded()?.text == upgraded.text)
    }

    @Test func anUpgradeKeepsCommentsAndLayout() throws {
        let old = """
            ---
            # Ask Kim first.
            cluster:
                copies: "1"  # scratch data

                # Slow link
                repair-rate: 10MiB
            log:
                level:
                    info
            """
        let new = """
            ---
            # Ask Kim first.
            cluster:
                # Since release 0.10.0, the default is auto.
                #copies: "1"  # scratch data

                # Slow link
                repair-rate: 10MiB
            log:
                #level:
                #    info
            """
        #expect(try upgrade(old) == new)
    }

    @Test func aKeyIsOnlyFoundInItsOwnSection() throws {
        let old = "s3:\n  listen: 127.0.0.1:9094\napi:\n  listen: 127.0.0.1:9094\n"
        #expect(
            try upgrade(old) == "s3:\n  listen: 127.0.0.1:9094\napi:\n  #listen: 127.0.0.1:9094\n")
    }

    @Test(arguments: [
        "cluster: {copies: 1}\n", #"{"cluster": {"copies": 1}}"#,
        "cluster:\n  copies: &one 1\nbackup:\n  kept: *one\n",
    ])
    func theNewDefaultAppliesWhereLineEditsFail(old: String) throws {
        #expect(try upgrade(old) == nil)
        #expect(try text(old).values()["cluster.copies"] == nil)
        #expect(try text(ConfigurationText.mark + "\n" + old).values()["cluster.copies"] == "1")
    }

    @Test func aValueTakesThePlaceOfItsCommentedDefault() {
        var edited = text(Setting.commentedFile())
        edited.set(.disks, to: "/a, /b")
        #expect(edited.text == Setting.commentedFile(with: ["storage.disks": "/a, /b"]))
    }
}
