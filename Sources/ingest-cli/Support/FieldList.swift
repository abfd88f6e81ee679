import IngestAPI

/// The details of one object for people: a label and a value on each line.
struct FieldList {
    /// Rows with an empty value are not printed.
    var rows: [(label: String, value: String)]
    var metadata: [String: String] = [:]

    func print() throws {
        let entries = metadata.sorted { $0.key < $1.key }.map { (label: "meta \($0)", value: $1) }
        for (label, value) in rows.filter({ !$0.value.isEmpty }) + entries {
            let blanks = String(repeating: " ", count: max(1, 12 - label.count))
            try Console.shared.printLine(label + blanks + value)
        }
    }
}
