/// The query of `PUT /catalog/{name}/versions/{version}/lock`.
package struct LockParameters: Equatable, Sendable {
    package let end: WallTime
    /// `nil` if the end was given as a date.
    package let durationMilliseconds: Int?

    /// - Parameter limit: How far after `now` a lock may end.
    package init(parsing items: [QueryItem], now: WallTime, limit: Duration) throws(ParameterError)
    {
        var reader = try ParameterReader(items, accepting: ["for", "until", "owner"])
        let (span, time) = (try reader.text("for"), try reader.text("until"))
        if span != nil, time != nil {
            throw .contradiction("for", "until", advice: "specify only one")
        }
        guard let time else {
            let duration = try Self.duration(span ?? "", name: "for", limit: limit)
            guard let end = now.adding(duration) else {
                throw .invalid(name: "for", value: span ?? "", expected: "an end before 10000")
            }
            self.end = end
            durationMilliseconds = Int(duration / .milliseconds(1))
            return
        }
        let latest = now.adding(limit) ?? now
        guard let end = WallTime(time), end > now, end <= latest else {
            throw .invalid(
                name: "until", value: time,
                expected: "an RFC 3339 timestamp after \(now), up to \(latest) (locks.max)")
        }
        self.end = end
        durationMilliseconds = nil
    }

    /// The policy `lock-for` in milliseconds, where 0 turns it off.
    package static func policy(_ text: String, limit: Duration) throws(ParameterError) -> Int {
        if text == "off" { return 0 }
        return Int(try duration(text, name: "lock-for", limit: limit) / .milliseconds(1))
    }

    private static func duration(_ text: String, name: String, limit: Duration)
        throws(ParameterError) -> Duration
    {
        guard let duration = RetentionPeriod.parse(text), duration >= .seconds(1), duration <= limit
        else {
            let range = "from 1s to \(RetentionPeriod.text(limit)) (locks.max)"
            throw .invalid(name: name, value: text, expected: "\(RetentionPeriod.syntax), \(range)")
        }
        return duration
    }
}
