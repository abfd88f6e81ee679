/// What `POST /tokens` says of the token it makes.
package struct TokenParameters: Equatable, Sendable {
    package let name: String
    package let label: String
    /// What it is good for.
    package let scopes: [String]
    package let expireAt: WallTime?
    /// Bytes of what may be stored with it.
    package let quota: Int?
    /// The request has `quota=none`.
    package let removesQuota: Bool
    /// Patterns of the dataset names that the token is restricted to.
    package let datasets: [String]
    /// Patterns of further dataset names, which the token can only read.
    package let readDatasets: [String]
    /// The URL prefixes that the token may import from.
    package let sources: [String]

    /// The value of `quota` that removes the owner's quota.
    package static let noQuota = "none"

    private static let sourceLimit = 64
    private static let repeatable = ["dataset", "read-dataset", "source"]
    private static let names =
        ["name", "label", "scopes", "expire-at", "expire-in", "quota"] + repeatable

    package init(parsing items: [QueryItem], now: WallTime) throws(ParameterError) {
        datasets = try items.filter { $0.name == "dataset" }.map(Self.pattern)
        readDatasets = try items.filter { $0.name == "read-dataset" }.map(Self.pattern)
        var reader = try ParameterReader(items.filter { !Self.repeatable.contains($0.name) })
        name = try PinParameters.name(&reader)
        label = try reader.text("label") ?? ""
        guard label.utf8.count <= 255, label.utf8.allSatisfy({ $0 >= 0x20 && $0 != 0x7F }) else {
            throw .invalid(
                name: "label", value: label,
                expected: "at most 255 bytes without control characters")
        }
        scopes = try reader.list("scopes")
        guard readDatasets.isEmpty || scopes.contains("read") else {
            throw .contradiction(
                "read-dataset", "these scopes", advice: "a read-only pattern needs the scope read")
        }
        expireAt = try Expiry(of: .token, &reader, now: now)?.end(ofBeginning: now)
        removesQuota = reader.take("quota", ifValueIs: Self.noQuota)
        quota = try reader.size("quota", in: 0...Int.max)
        sources = try Self.sources(
            items.filter { $0.name == "source" }.map { $0.value ?? "" }, scopes: scopes)
        try reader.finish(known: Self.names)
    }

    /// Checks and normalizes the prefixes of a token with these scopes.
    package static func sources(_ texts: [String], scopes: [String]) throws(ParameterError)
        -> [String]
    {
        guard !texts.isEmpty == (scopes.contains("import") && !scopes.contains("admin")),
            texts.count <= sourceLimit
        else {
            throw .contradiction(
                "\(texts.count) sources", "these scopes",
                advice: "the scope import needs 1 to \(sourceLimit) source prefixes, and no other "
                    + "token takes any")
        }
        return try texts.map { text throws(ParameterError) in
            do throws(SourceURL.Invalid) {
                return try SourceURL(prefix: text).description
            } catch {
                throw .invalid(
                    name: "source", value: Redaction.placeholder,
                    expected: "a prefix such as s3://bucket/data/ (\(error.reason))")
            }
        }
    }

    /// Warns about a pattern that looks like a list. A name can contain commas, so it is not split.
    package static func warning(forPattern pattern: String, option: String) -> String? {
        guard pattern.utf8.contains(UInt8(ascii: ",")) else { return nil }
        return "'\(pattern)' is one pattern, and matches only names with a comma; repeat \(option) "
            + "for each pattern"
    }

    /// An empty value must not count as omitted here, because that would lift the restriction.
    private static func pattern(_ item: QueryItem) throws(ParameterError) -> String {
        let text = item.value ?? ""
        guard !text.isEmpty, text.utf8.allSatisfy({ $0 >= 0x20 && $0 != 0x7F }) else {
            throw .invalid(
                name: item.name, value: text,
                expected: "a dataset name or a pattern such as lab/*, without control characters")
        }
        return text
    }
}
