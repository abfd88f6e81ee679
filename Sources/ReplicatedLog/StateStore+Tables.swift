import GRDB
import PeerRuntime
import Pinset

extension StateStore {
    /// The rows of one table of a state, also while another process writes to it.
    package static func rows(of table: StateTable, at path: String) throws(StateStoreError)
        -> [StateRow]
    {
        var reading = Configuration()
        reading.readonly = true
        return try naming(path) { [reading] in
            try DatabaseQueue(path: path, configuration: reading).read { db in
                try Row.fetchAll(
                    db, sql: "SELECT key, value FROM state WHERE kind = ?",
                    arguments: [table.rawValue]
                ).map { StateRow(table: table, key: $0.bytes(0), value: $0.bytes(1)) }
            }
        }
    }
}
