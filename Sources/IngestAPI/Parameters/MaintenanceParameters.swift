/// The parameters of `POST /peers/{id}/maintenance`.
package struct MaintenanceParameters: Equatable, Sendable {
    package let end: WallTime

    package init(parsing items: [QueryItem], now: WallTime, limit: Duration) throws(ParameterError)
    {
        var reader = try ParameterReader(items)
        let text = try reader.text("for") ?? ""
        guard let duration = GoDuration.parse(text), (.seconds(1)...limit).contains(duration),
            let end = WallTime(seconds: now.seconds + 1).adding(duration)
        else {
            throw .invalid(
                name: "for", value: text,
                expected: "a duration from 1s to \(limit.components.seconds / 3600)h, such as 1h")
        }
        self.end = end
        try reader.finish(known: ["for"])
    }
}
