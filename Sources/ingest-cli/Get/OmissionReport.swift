import IngestAPI
import IngestClient

/// Lists the entries that `--keep-going` omits.
final class OmissionReport {
    private let isJSON: Bool
    private var documents = RecordLog()
    private var count = 0
    private var hasLocalCause = false

    init(isJSON: Bool) { self.isJSON = isJSON }

    func add(_ omitted: OmittedPath) throws {
        count += 1
        if omitted.detail != nil { hasLocalCause = true }
        if isJSON { return try documents.append(JSONBody.encode(omitted)) }
        if let detail = omitted.detail { Console.notify(detail) }
        try Console.shared.printLine("\(omitted.reason) \(omitted.path)")
    }

    /// Prints a non-empty JSON object with the list as its last field. The list may not fit in memory.
    func print(in object: [UInt8]) throws {
        try Console.shared.printLines(Array(object.dropLast()) + Array(#","unreadable":["#.utf8))
        var separator: [UInt8] = []
        try documents.replay { document in
            try Console.shared.printLines(separator + document)
            separator = [UInt8(ascii: ",")]
        }
        try Console.shared.printLines(Array("]}\n".utf8))
    }

    /// - Throws: The outcome for exit code 3, if anything was omitted.
    func finish(retryFlag: String) throws {
        guard count > 0 else { return }
        let cause =
            hasLocalCause
            ? "could not be saved as stored; once the causes are fixed"
            : "could not be read; once the data is available"
        throw CommandOutcome(
            .partial,
            "\(count.counting("path")) \(cause), run the command with \(retryFlag) to add the rest")
    }
}
