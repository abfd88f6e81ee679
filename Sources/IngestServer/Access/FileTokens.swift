import Pinset

/// The tokens in this peer's token file, which can change at any time.
struct FileTokens: Sendable {
    let current: @Sendable () -> [TokenRecord]

    func token(digest: [UInt8]) -> TokenRecord? { current().first { $0.digest == digest } }
}
