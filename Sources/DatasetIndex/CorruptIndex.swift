/// An index does not match its checksums or its format.
package struct CorruptIndex: Error, Equatable, CustomStringConvertible {
    private let reason: String

    package init(_ reason: String) {
        self.reason = reason
    }

    package var description: String { "the dataset index is corrupt: \(reason)" }
}
