extension PinsetState {
    /// The tokens that expire or were revoked. The end of a revoked one is zero, so that it does
    /// not depend on a clock.
    package var tokenEnds: [(digest: [UInt8], end: LogTime)] {
        tokens.values.compactMap { token in
            (token.removedAt == nil ? token.end : LogTime.zero).map { (token.digest, $0) }
        }
    }
}
