import PosixIO

/// A directory that a walk has entered, and the names that it has yet to visit.
final class WalkedDirectory {
    /// A directory that never stops changing must not keep the walk in it.
    private static let additionLimit = 8

    let queue: LookupQueue
    let status: FileStatus
    var isReportedAsChanged = false
    private let firstNames: [[UInt8]]
    private var isFinished = false
    private var additionCount = 0
    /// Set once it has been listed again: the newest listing, and the names of all listings.
    private var relisted: (newest: Set<[UInt8]>, all: Set<[UInt8]>)?

    /// - Parameter queue: Was made from `listing`.
    init(_ listing: EntryLookup.Listing, status: FileStatus, queue: LookupQueue) {
        firstNames = listing.names
        self.status = status
        self.queue = queue
    }

    var directory: Directory { queue.directory }
    /// Its names in the upload, beginning with the argument's own.
    var path: [[UInt8]] { queue.path }

    /// `nil` at the end.
    func next() -> LookupQueue.Item? {
        let item = queue.removeFirst()
        isFinished = item == nil
        return item
    }

    /// Lists the directory again, because one of its names was not found. The walk visits the new
    /// names, such as that of a renamed entry, unless they come too late.
    ///
    /// - Returns: Whether the name is still listed.
    func relist(missing name: [UInt8]) throws -> Bool {
        if relisted?.newest.contains(name) == false { return false }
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
        if !added.isEmpty, !isFinished, additionCount < Self.additionLimit {
            additionCount += 1
            queue.insert(added)
        }
        return newest.contains(name)
    }
}
