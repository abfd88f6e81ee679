import Pinset

/// Joins the owners of a backup and of root records, so that names and tokens stay unique.
struct OwnerRecovery {
    private var records: [String: OwnerRecord] = [:]
    private var byName: [String: String] = [:]
    private var byToken: [String: String] = [:]
    /// The owners that were joined with a newer one of the same name.
    private(set) var aliases: [String: String] = [:]

    var owners: [OwnerRecord] { records.values.sorted { $0.id < $1.id } }

    /// An owner that was added earlier takes precedence.
    mutating func add(_ saved: OwnerRecord) {
        if records[saved.id] == nil, aliases[saved.id] == nil {
            if let id = byName[saved.name] {
                aliases[saved.id] = id
            } else {
                records[saved.id] = saved
                records[saved.id]?.tokens = []
                if !saved.name.isEmpty { byName[saved.name] = saved.id }
            }
        }
        let id = aliases[saved.id] ?? saved.id
        for token in saved.tokens where byToken[token] == nil {
            byToken[token] = id
            records[id]?.tokens.append(token)
            records[id]?.tokens.sort()
        }
    }

    /// - Parameter id: An owner ID, or a token ID from before cluster version 3.
    func current(_ id: String?) -> String? {
        id.map { records[$0]?.id ?? aliases[$0] ?? byToken[$0] ?? $0 }
    }
}
