/// When something ends that a request makes.
package enum Expiry: Equatable, Sendable {
    case at(WallTime)
    /// Counted from when it begins: that of a pin is when its upload is complete.
    case after(Duration)

    /// What expires. The expiry of a pin deletes data.
    enum Subject {
        case pin, token
    }

    /// Reads `expire-at` or `expire-in`.
    ///
    /// - Parameter now: What has to be before the end.
    /// - Returns: `nil` for what stays.
    init?(of subject: Subject, _ reader: inout ParameterReader, now: WallTime)
        throws(ParameterError)
    {
        let at = try reader.text("expire-at")
        let span = try reader.text("expire-in")
        if at != nil && span != nil {
            throw .contradiction("expire-at", "expire-in", advice: "specify only one")
        }
        if let at {
            guard let time = WallTime(at) else {
                throw .invalid(
                    name: "expire-at", value: at,
                    expected: "an RFC 3339 timestamp, such as 2030-01-31T12:00:00Z")
            }
            // ipfs-cluster's client sends Go's zero time for "never".
            if time == .zero { return nil }
            guard time > now else {
                throw .invalid(name: "expire-at", value: at, expected: "a time after \(now)")
            }
            self = .at(time)
            return
        }
        guard let span else { return nil }
        let duration =
            subject == .pin ? RetentionPeriod.parseAllowingGoMinutes(span) : GoDuration.parse(span)
        guard let duration, duration >= .seconds(1), now.adding(duration) != nil else {
            throw .invalid(
                name: "expire-in", value: span, expected: "\(RetentionPeriod.syntax), from 1s")
        }
        self = .after(duration)
    }

    /// What is read as the same.
    var queryItem: QueryItem {
        switch self {
        case .at(let time): QueryItem(name: "expire-at", value: time.description)
        case .after(let span): QueryItem(name: "expire-in", value: GoDuration.text(span))
        }
    }

    /// The end of what begins at a time; `nil` after the year 9999.
    func end(ofBeginning start: WallTime) -> WallTime? {
        switch self {
        case .at(let time): time
        case .after(let span): start.adding(span)
        }
    }
}

extension QueryString {
    /// Parses a query that an import has stored. Releases up to 0.10.0 accepted the unit `m` in
    /// `expire-in`, as minutes.
    package static func parse(stored text: String) throws(ParameterError) -> [QueryItem] {
        try parse(text).map { item in
            guard item.name == "expire-in", let lifetime = item.value.flatMap(GoDuration.parse)
            else { return item }
            return Expiry.after(lifetime).queryItem
        }
    }
}
