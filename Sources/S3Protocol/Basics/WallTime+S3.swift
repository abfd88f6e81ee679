import IngestAPI

/// The three notations of time in S3.
extension WallTime {
    private static let weekdays = ["Thu", "Fri", "Sat", "Sun", "Mon", "Tue", "Wed"]
    private static let months = [
        "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec",
    ]

    /// Reads `20130524T000000Z`.
    package init?(signingText text: String) {
        var bytes = Array(text.utf8)
        guard bytes.count == 16, bytes.last == UInt8(ascii: "Z") else { return nil }
        for (offset, separator) in zip([13, 11, 6, 4], "::--".utf8) {
            bytes.insert(separator, at: offset)
        }
        self.init(bytes.lossyText)
    }

    /// Reads `Fri, 24 May 2013 00:00:00 GMT`, and the obsolete `Friday, 24-May-13 00:00:00 GMT` and
    /// `Fri May 24 00:00:00 2013` (RFC 9110, 5.6.7).
    package init?(httpDate text: String) {
        var words = text.fields(separatedBy: " ")
        if words.count == 5 {
            words = [words[0], words[2], words[1], words[4], words[3], "GMT"]
        } else if words.count == 4 {
            words[1...1] = words[1].fields(separatedBy: "-")[...]
        }
        guard words.count == 6, ["GMT", "UTC", "+0000", "-0000"].contains(words[5]),
            let month = Self.months.firstIndex(of: words[2])
        else { return nil }
        let day = words[1].utf8.count == 1 ? "0" + words[1] : words[1]
        let century = words[3].utf8.count != 2 ? "" : words[3] < "70" ? "20" : "19"
        self.init("\(century)\(words[3])-\(month < 9 ? "0" : "")\(month + 1)-\(day)T\(words[4])Z")
    }

    package var signingText: String {
        wholeSeconds.filter { $0 != UInt8(ascii: "-") && $0 != UInt8(ascii: ":") }.lossyText + "Z"
    }

    package var httpDate: String {
        let text = wholeSeconds
        let week: Int64 = 7 * 86400
        let weekday = Self.weekdays[Int((seconds % week + week) % week / 86400)]
        let month = Self.months[Int(text[5] - 48) * 10 + Int(text[6] - 48) - 1]
        let (day, year, clock) = (text[8..<10], text[0..<4], text[11...])
        return "\(weekday), \(day.lossyText) \(month) \(year.lossyText) \(clock.lossyText) GMT"
    }

    /// Whole seconds, as in `Last-Modified`: sync tools compare the two.
    package var documentText: String { (wholeSeconds + ".000Z".utf8).lossyText }
}
