import Multiformats

/// Receives the rows of one table in order: all of them, or those that have changed.
struct RowVisitor {
    let table: StateTable
    let changedOnly: Bool
    /// Returns whether to continue.
    let body: (RowChange) -> Bool

    /// A key without a value is a deletion.
    ///
    /// - Parameter changed: In any order, and some of them repeatedly.
    func visit<Key>(
        _ all: @autoclosure () -> [Key], changed: @autoclosure () -> some Sequence<Key>,
        _ bytes: (Key) -> [UInt8], _ value: (Key) -> CBOR?
    ) {
        for key in RowKey.ordered(changedOnly ? Array(changed()) : all(), by: bytes) {
            let name = bytes(key)
            let row = value(key).map { StateRow(table: table, key: name, value: $0.encoded) }
            guard body(row.map { .upsert($0) } ?? .delete(table, key: name)) else { return }
        }
    }
}
