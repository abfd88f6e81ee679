/// The parameters of `POST /tokens/{id}/rotate`.
package struct RotationParameters: Equatable, Sendable {
    /// When the previous token expires at the latest.
    package let overlapEnd: WallTime
    /// When the successor expires; `nil` if the request does not specify it.
    package let expireAt: WallTime?

    package init(parsing items: [QueryItem], now: WallTime) throws(ParameterError) {
        var reader = try ParameterReader(items)
        let overlap = try reader.text("overlap") ?? "1h"
        guard let duration = GoDuration.parse(overlap), duration >= .zero,
            let end = now.adding(duration)
        else {
            throw .invalid(
                name: "overlap", value: overlap, expected: "a duration such as 0s, 1h or 7d")
        }
        overlapEnd = end
        expireAt = try Expiry(of: .token, &reader, now: now)?.end(ofBeginning: now)
        try reader.finish(known: ["overlap", "expire-at", "expire-in"])
    }
}
