import IngestAPI

/// Parses sizes and durations in flags, with errors that name the flag.
enum FlagValue {
    static func size(_ text: String, flag: String, allowsZero: Bool = true) throws -> Int {
        guard let byteCount = ByteSize.parse(text), allowsZero || byteCount > 0 else {
            throw CommandOutcome(
                .local,
                "invalid \(flag) '\(text)'; expected a positive size such as 500MiB or 1.5TB")
        }
        return byteCount
    }

    /// Warns of a small number without a unit, which is valid but rarely means bytes.
    static func shardSize(_ text: String, allowsZero: Bool = true) throws -> Int {
        let byteCount = try size(text, flag: "--shard-size", allowsZero: allowsZero)
        if (1...4096).contains(byteCount), text.allSatisfy(\.isNumber) {
            Console.shared.warnOnce(
                "--shard-size \(text) means \(text) bytes, and larger blocks are refused; "
                    + "for mebibytes, write \(text)MiB")
        }
        return byteCount
    }

    /// Bytes per second: a size with an optional `/s`.
    static func rate(_ text: String, flag: String) throws -> Int {
        let amount = text.hasSuffix("/s") ? String(text.dropLast(2)) : text
        return try size(amount, flag: flag, allowsZero: false)
    }

    static func duration(_ text: String, flag: String, allowsZero: Bool = true) throws -> Duration {
        guard let duration = GoDuration.parse(text), duration >= .zero,
            allowsZero || duration > .zero
        else {
            throw CommandOutcome(
                .local,
                "invalid \(flag) '\(text)'; expected a positive duration such as 90s, 1h30m or 7d")
        }
        return duration
    }

    /// A retention period of a JSON document, as a flag takes it.
    static func text(ofSeconds seconds: Double) -> String {
        RetentionPeriod.text(.milliseconds(Int((seconds * 1000).rounded())))
    }
}
