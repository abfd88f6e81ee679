/// The query of `POST /compact`.
package struct CompactionParameters: Equatable, Sendable {
    package let purgesAll: Bool
    package let isDryRun: Bool

    package init(purgesAll: Bool, isDryRun: Bool) {
        self.purgesAll = purgesAll
        self.isDryRun = isDryRun
    }

    package init(parsing items: [QueryItem]) throws(ParameterError) {
        var reader = try ParameterReader(items)
        purgesAll = try reader.flag("all") ?? false
        isDryRun = try reader.flag("dry-run") ?? false
        try reader.finish(known: ["all", "dry-run"])
    }

    package var queryItems: [QueryItem] {
        [
            QueryItem(name: "all", value: "\(purgesAll)"),
            QueryItem(name: "dry-run", value: "\(isDryRun)"),
        ]
    }
}
