extension AddParameters {
    private static let longNames = [
        "r": "recursive", "H": "hidden", "E": "empty-dirs", "q": "quiet", "Q": "quieter",
        "p": "progress", "n": "only-hash", "w": "wrap-with-directory", "s": "chunker",
        "t": "trickle", "c": "config", "D": "debug", "L": "local", "enc": "encoding",
    ]

    /// Reads the query of `/api/v0/add`, which also takes short names and always responds in lines.
    package init(parsingKubo items: [QueryItem], now: WallTime) throws(ParameterError) {
        let expanded = items.map {
            QueryItem(name: Self.longNames[$0.name] ?? $0.name, value: $0.value)
        }
        try self.init(parsing: expanded, now: now)
        streamsOutput = true
    }
}

/// The query of `POST /api/v0/dag/import`.
package struct DAGImportParameters: Sendable {
    package let add: AddParameters
    package let reportsStats: Bool

    package init(parsing items: [QueryItem], now: WallTime) throws(ParameterError) {
        let own = ["pin-roots", "stats", "allow-big-block"]
        var reader = try ParameterReader(items.filter { own.contains($0.name) })
        guard try reader.flag("pin-roots") != false else {
            throw .unsupported(
                name: "pin-roots", value: "false",
                advice: "stored content is always pinned; import all CARs of a DAG in one command")
        }
        // A block over the limit is rejected when it arrives, with or without this option.
        _ = try reader.flag("allow-big-block")
        reportsStats = try reader.flag("stats") ?? false
        let others = items.filter { !own.contains($0.name) }
        add = try AddParameters(
            parsingKubo: others + [QueryItem(name: "format", value: "car")], now: now)
    }
}
