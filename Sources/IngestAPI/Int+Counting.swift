extension Int {
    /// The number with a regular noun: "1 shard", "2 shards".
    package func counting(_ noun: String) -> String { "\(self) \(noun)\(self == 1 ? "" : "s")" }
}
