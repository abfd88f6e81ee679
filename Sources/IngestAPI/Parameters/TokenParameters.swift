/// What `POST /tokens` says of the token it makes.
package struct TokenParameters: Equatable, Sendable {
    package let name: String
    /// What it is good for.
    package let scopes: [String]
    package let expireAt: WallTime?
    /// Bytes of what may be stored with it.
    package let quota: Int?

    private static let names = ["name", "scopes", "expire-at", "expire-in", "quota"]

    package init(parsing items: [QueryItem], now: WallTime) throws(ParameterError) {
        var reader = try ParameterReader(items)
        name = try PinParameters.name(&reader)
        scopes = try reader.list("scopes")
        expireAt = try Expiry(&reader, now: now)?.end(ofBeginning: now)
        quota = try reader.size("quota", in: 0...Int.max)
        try reader.finish(known: Self.names)
    }
}
