import Glibc
import Importer
import PosixIO
import Spill

/// Finds the entries that the walks of one input have missed because they moved meanwhile.
///
/// An entry is missed if it moves from a place that has not been read to one that has. The walks
/// see only the first half of that: a name that is gone, or a directory that has changed. Since a
/// deletion looks the same, the source is then listed again and compared with the visited inodes.
/// Some shares assign new inode numbers at any time, so there an unchanged path counts as visited too.
final class MoveCheck {
    private let input: AddInput
    private let startTime = FileClock.now
    private let listingTime = FileClock.lastTick
    /// The visited inodes and paths, and the states in which the walks have seen changed directories.
    private let seen = SpillTable(scratch: ImportWorkshop.makeScratch(), memoryEntryLimit: 1 << 16)
    private var isNeeded = false
    /// By device, because a share answers the question over the network.
    private var isLocal: [UInt64: Bool] = [:]
    /// The rest of the second listing; `nil` before it.
    private var remaining: ArraySlice<(tree: AddInput.Tree, listing: TreeListing)>?
    /// The last missed entry, which stands for everything below it.
    private var missedPath: [[UInt8]]?
    private(set) var findings = MovedEntries()

    init(_ input: AddInput) { self.input = input }

    // MARK: The walks

    func makeListing(of tree: AddInput.Tree) -> TreeListing {
        TreeListing(tree, of: input, since: listingTime) { [self] path, status in
            isNeeded = true
            _ = try seen.insertIfAbsent(Self.key(ofDirectory: path, status), 0)
        }
    }

    /// - Parameter status: That of what the walk has read.
    func noteVisit(of entry: TreeListing.Entry, _ status: FileStatus) throws {
        _ = try seen.insertIfAbsent(Self.key(ofInode: status), 0)
        if let key = pathKey(of: entry, status) { _ = try seen.insertIfAbsent(key, 0) }
    }

    /// A listed entry no longer has its name.
    func noteDeparture() { isNeeded = true }

    // MARK: The second listing

    /// Examines one more entry. Call it after the last walk.
    ///
    /// - Returns: `false` once `findings` is complete.
    func advance() throws -> Bool {
        // An entry that has moved is no longer in a selection.
        guard isNeeded, input.selection == nil else { return false }
        if remaining == nil { remaining = makeSecondListings()[...] }
        guard let (tree, listing) = remaining?.first else { return false }
        try Task.checkCancellation()
        let entry: TreeListing.Entry?
        do {
            entry = try listing.next()
        } catch is UnreadableEntry {
            // The walks have reported what cannot be read.
            return true
        } catch {
            findings.unsettled.add("\(tree.argument) (\(error))")
            return true
        }
        if let entry {
            try examine(entry)
        } else {
            for path in listing.omissions.vanishedPaths { findings.unsettled.add(path) }
            remaining?.removeFirst()
        }
        return true
    }

    private func makeSecondListings() -> [(tree: AddInput.Tree, listing: TreeListing)] {
        let now = FileClock.waitForTick()
        return input.trees.map { tree in
            let listing = TreeListing(tree, of: input, since: now) { [unowned self] path, status in
                // The times of a share whose clock is ahead make unchanged directories look new.
                if try seen.lookup(Self.key(ofDirectory: path, status)) == nil {
                    findings.unsettled.add(path)
                }
            }
            return (tree, listing)
        }
    }

    private func examine(_ entry: TreeListing.Entry) throws {
        if let missedPath, entry.path.components.starts(with: missedPath) { return }
        guard let parent = entry.parent, try !wasVisited(entry),
            !isNewContent(entry, in: parent.directory)
        else { return }
        missedPath = entry.path.components
        findings.missed.add(parent.directory.location(of: entry.name))
    }

    private func wasVisited(_ entry: TreeListing.Entry) throws -> Bool {
        if try seen.lookup(Self.key(ofInode: entry.status)) != nil { return true }
        guard let key = pathKey(of: entry, entry.status) else { return false }
        return try seen.lookup(key) != nil
    }

    /// An entry that was created after the start belongs to the next upload. A move between file
    /// systems creates one too, but keeps its mtime.
    private func isNewContent(_ entry: TreeListing.Entry, in directory: Directory) -> Bool {
        guard let birth = directory.birthTime(of: entry.name, followingLinks: input.followsSymlinks)
        else { return false }
        let modified = (Int(entry.status.modifiedSeconds), Int(entry.status.modifiedNanoseconds))
        let start = (startTime.tv_sec, startTime.tv_nsec)
        return (birth.tv_sec, birth.tv_nsec) >= start && modified >= start
    }

    // MARK: Keys, whose last word is their kind

    private static func key(ofInode status: FileStatus) -> SpillKey {
        // The table is fastest if keys are spread evenly. An odd factor keeps them distinct.
        SpillKey(status.inode &* 0x9E37_79B9_7F4A_7C15, status.device, 0, 0)
    }

    private static func key(ofDirectory location: String, _ status: FileStatus) -> SpillKey {
        SpillKey(
            UInt64(truncatingIfNeeded: location.hashValue),
            UInt64(bitPattern: status.changedSeconds), UInt64(status.changedNanoseconds), 1)
    }

    /// The path of an entry on a share, with the size and times of a file; `nil` for a local one.
    private func pathKey(of entry: TreeListing.Entry, _ status: FileStatus) -> SpillKey? {
        guard let parent = entry.parent else { return nil }
        let device = parent.status.device
        if isLocal[device] == nil { isLocal[device] = parent.directory.isOnLocalFileSystem }
        guard isLocal[device] == false else { return nil }
        let path = UInt64(truncatingIfNeeded: entry.path.components.hashValue)
        // The entries of a directory are compared one by one.
        guard status.kind != .directory else { return SpillKey(path, 0, 0, 2) }
        let times = [
            status.modifiedSeconds, Int64(status.modifiedNanoseconds), status.changedSeconds,
            Int64(status.changedNanoseconds),
        ]
        return SpillKey(
            path, UInt64(status.byteCount), UInt64(truncatingIfNeeded: times.hashValue), 3)
    }
}

/// What a `MoveCheck` has found.
package struct MovedEntries: Sendable {
    package struct Paths: Sendable {
        private static let namedCount = 20

        package private(set) var first: [String] = []
        package private(set) var otherCount = 0

        mutating func add(_ path: String) {
            if first.count < Self.namedCount { first.append(path) } else { otherCount += 1 }
        }
    }

    /// Entries that are in the source, and that no walk has visited.
    package var missed = Paths()
    /// Entries that changed during the second listing too, so that it may have missed others.
    package var unsettled = Paths()

    package var isEmpty: Bool { missed.first.isEmpty && unsettled.first.isEmpty }
}
