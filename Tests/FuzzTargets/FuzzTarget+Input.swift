import IngestAPI
import Multiformats
import ShardPlanner

extension FuzzTarget {
    /// The input is a text file. Its first line is also a size, a scheme, a CID and a query.
    static func typedInput(_ bytes: [UInt8]) {
        guard let text = try? TextFile.decode(bytes) else { return }
        precondition(!text.utf8.contains { $0 == 0 || $0 == UInt8(ascii: "\r") })
        guard let line = try? TextFile.lines(bytes).first?.text else { return }
        if let size = ByteSize.parse(line) { precondition(ByteSize.parse("\(size)") == size) }
        if let scheme = try? ErasureScheme(parsing: line) {
            precondition((try? ErasureScheme(parsing: "\(scheme)")) == scheme)
        }
        if let cid = try? CID(line) { precondition((try? CID("\(cid)")) == cid) }
        if let items = try? QueryString.parse(line) { queries(items) }
    }

    private static func queries(_ items: [QueryItem]) {
        let now = WallTime(seconds: 1_700_000_000)
        _ = try? AddParameters(parsingKubo: items, now: now).importOptions()
        _ = try? DAGImportParameters(parsing: items, now: now)
        if let update = try? PinUpdateParameters(parsing: items, now: now) {
            let again = try? PinParameters(parsing: update.pin.queryItems, now: now)
            precondition(again == update.pin, "\(update.pin) changes in a round trip")
        }
        if let compaction = try? CompactionParameters(parsing: items) {
            precondition((try? CompactionParameters(parsing: compaction.queryItems)) == compaction)
        }
    }
}
