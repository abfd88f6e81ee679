extension Fact {
    /// States that a time had passed, even if the peer's clock was wrong.
    package init(trustedTime time: LogTime, at sequence: LogIndex) {
        self.init(
            .clock, key: 0, sequence: sequence, value: BigEndian.bytes(time.millisecondsSinceEpoch))
    }
}

extension FactTable {
    package var trustedTime: LogTime? {
        self[.clock, 0].map { LogTime(millisecondsSinceEpoch: BigEndian.word($0.value)) }
    }
}
