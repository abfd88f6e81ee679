extension Int {
    /// The number with a regular noun: "1 shard", "2 shards".
    package func counting(_ noun: String) -> String { "\(self) \(noun)\(self == 1 ? "" : "s")" }

    /// A count with thousands separators, for a terminal: "7,507".
    package var grouped: String {
        self < 1000 ? "\(self)" : "\((self / 1000).grouped),\("\(1000 + self % 1000)".dropFirst())"
    }

    /// "7,507 files".
    package func grouped(_ noun: String) -> String { "\(grouped) \(noun)\(self == 1 ? "" : "s")" }
}
