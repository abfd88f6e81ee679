import PosixIO

/// The names of a directory that a walk has yet to visit, and the lookups that have started for them.
///
/// A subdirectory that was listed in advance has its own queue before the walk enters it. One window
/// of lookups therefore spans many small directories.
final class LookupQueue {
    struct Item {
        let name: [UInt8]
        /// `nil` if the walk has to make the lookup itself.
        var call: PendingCall<EntryLookup.Finding>?
        /// Set for a subdirectory that `call` has listed.
        var children: LookupQueue?
        fileprivate var hasResult = false
    }

    let directory: Directory
    /// The directory's names in the upload, beginning with the argument's own.
    let path: [[UInt8]]
    private var unstarted: ArraySlice<[UInt8]>
    private var started: [Item] = []

    init(_ listing: EntryLookup.Listing, path: [[UInt8]]) {
        directory = listing.directory
        unstarted = listing.names[...]
        self.path = path
    }

    func removeFirst() -> Item? {
        started.isEmpty ? unstarted.popFirst().map { Item(name: $0) } : started.removeFirst()
    }

    func insert(_ names: [[UInt8]]) {
        unstarted = (unstarted + names).sorted { $0.lexicographicallyPrecedes($1) }[...]
    }

    /// Starts the lookups of the next entries in the order of the walk.
    ///
    /// One directory gets only a part of the window. Its subdirectories would otherwise take all
    /// descriptors, and leave none for the levels below.
    ///
    /// - Parameter room: The entries that the window has left.
    func startLookups(within room: inout Int, with lookup: EntryLookup, on pool: WorkerPool) {
        for index in 0..<FileCalls.width where room > 0 {
            if index == started.count {
                guard let name = unstarted.popFirst() else { return }
                let call = PendingCall(on: pool) { [directory, path] in
                    try lookup.find(name, in: directory, at: path, isEarly: true)
                }
                started.append(Item(name: name, call: call))
            }
            room -= 1
            takeResult(at: index)
            started[index].children?.startLookups(within: &room, with: lookup, on: pool)
        }
    }

    private func takeResult(at index: Int) {
        guard !started[index].hasResult, let result = started[index].call?.currentResult else {
            return
        }
        started[index].hasResult = true
        guard case .success(.directory(_, let listing?)) = result else { return }
        started[index].children = LookupQueue(listing, path: path + [started[index].name])
    }
}
