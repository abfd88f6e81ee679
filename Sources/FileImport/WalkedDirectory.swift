import PosixIO

/// A directory that a walk has entered, and the names that it has yet to visit.
final class WalkedDirectory {
    /// A directory that never stops changing must not keep the walk in it.
    private static let additionLimit = 8

    let directory: Directory
    let status: FileStatus
    /// Its names in the upload, beginning with the argument's own.
    let path: [[UInt8]]
    var isReportedAsChanged = false
    private let firstNames: [[UInt8]]
    private var unstarted: ArraySlice<[UInt8]>
    private var started: [(name: [UInt8], call: PendingCall<EntryLookup.Finding>)] = []
    private var isFinished = false
    private var additionCount = 0
    /// Set once it has been listed again: the newest listing, and the names of all listings.
    private var relisted: (newest: Set<[UInt8]>, all: Set<[UInt8]>)?

    init(_ listing: EntryLookup.Listing, status: FileStatus, path: [[UInt8]]) {
        directory = listing.directory
        firstNames = listing.names
        unstarted = listing.names[...]
        self.status = status
        self.path = path
    }

    /// The next name, with its lookup if that has been started; `nil` at the end.
    func next(_ lookup: EntryLookup) -> (name: [UInt8], call: PendingCall<EntryLookup.Finding>?)? {
        while started.count < FileCalls.width, let pool = lookup.pool,
            let name = unstarted.popFirst()
        {
            let call = PendingCall(on: pool) { [directory, path] in
                try lookup.find(name, in: directory, at: path, isEarly: true)
            }
            started.append((name, call))
        }
        if !started.isEmpty { return started.removeFirst() }
        isFinished = unstarted.isEmpty
        return unstarted.popFirst().map { ($0, nil) }
    }

    /// Lists the directory again, because one of its names was not found. The walk visits the new
    /// names, such as that of a renamed entry.
    ///
    /// - Returns: Whether the name is still listed, and the new names that come too late to be visited.
    func relist(missing name: [UInt8]) throws -> (isListed: Bool, late: [[UInt8]]) {
        if relisted?.newest.contains(name) == false { return (false, []) }
        var names: [[UInt8]] = []
        do {
            names = try directory.loadNames()
        } catch {
            // A directory that has been removed has no names.
            guard error.isGone else { throw error }
        }
        var all = relisted?.all ?? Set(firstNames)
        let added = names.filter { all.insert($0).inserted }
        let newest = Set(names)
        relisted = (newest, all)
        if added.isEmpty { return (newest.contains(name), []) }
        additionCount += 1
        guard !isFinished, additionCount <= Self.additionLimit else {
            return (newest.contains(name), added)
        }
        unstarted = (unstarted + added).sorted { $0.lexicographicallyPrecedes($1) }[...]
        return (newest.contains(name), [])
    }
}
