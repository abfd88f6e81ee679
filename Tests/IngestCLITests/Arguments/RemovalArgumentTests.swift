import Testing

@testable import ingest_cli

struct RemovalArgumentTests {
    @Test(
        arguments: ["pin rm d", "dataset rm d", "prune d"],
        ["--now --keep-for 7d", "--keep-for 6m", "--keep-for none", "--keep-for 0"])
    func anUnclearUndoWindowIsRefused(command: String, options: String) throws {
        let words = command.split(separator: " ").map(String.init)
        _ = try IngestCommand.parseAsRoot(words + ["--keep-for", "6min"])
        #expect(throws: (any Error).self) {
            try IngestCommand.parseAsRoot(words + options.split(separator: " ").map(String.init))
        }
    }

    @Test func aDiscardNeedsTheNameOfItsDraft() {
        #expect(throws: (any Error).self) {
            try IngestCommand.parseAsRoot(["draft", "discard", "photos"])
        }
    }
}
