import Testing

/// The compiler keeps rows private to their table, but cannot restrict a table's mutators to folders.
struct TableOwnerTests {
    @Test func onlyTheFoldersThatTheArchitectureListsChangeATable() throws {
        let row = /\| `(\w+)` \| \[`\w+`\]\((Sources\/Pinset\/[^)]+)\) \| ([^|]+) \|/
        let rows = try Sources.text(of: "ARCHITECTURE.md").matches(of: row).map(\.output)
        let files = try Sources.files(of: "Pinset")
        #expect(rows.count == 9)
        for (_, property, path, owners) in rows {
            let calls = try Sources.text(of: String(path)).matches(of: /mutating func (\w+)/)
                .flatMap { ["\(property).\($0.1)(", "\(property).\($0.1) {"] }
            let writers = files.filter { _, text in
                text.contains("\(property).") && calls.contains { text.contains($0) }
            }
            let folders = Set(writers.map { $0.0.prefix { $0 != "/" } })
            let listed = Set(owners.matches(of: /`([^`]+)`/).map(\.1))
            #expect(folders.subtracting(["Persistence"]) == listed, "\(property)")
        }
    }
}
