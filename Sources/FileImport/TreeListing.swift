import Glibc
import Importer
import PosixIO

/// Lists one argument of an add depth first, without opening its files.
final class TreeListing {
    struct Entry {
        enum Kind {
            case directory, file
            case symlink(target: [UInt8])
        }

        let path: ImportPath
        let kind: Kind
        let status: FileStatus
        /// `nil` for the argument, whose `name` is a path.
        let parent: WalkedDirectory?
        let name: [UInt8]
    }

    /// An entry that is replaced in two steps is missing for a moment.
    private static let attemptLimit = 3

    private let tree: AddInput.Tree
    private let input: AddInput
    private let lookup: EntryLookup
    private let startTime: timespec
    private let onChange: (_ location: String, FileStatus) throws -> Void
    private var isStarted = false
    private var directories: [WalkedDirectory] = []
    private(set) var omissions = WalkOmissions()

    /// - Parameter onChange: Receives each directory that an entry may have left since `startTime`
    ///   without being listed.
    init(
        _ tree: AddInput.Tree, of input: AddInput, since startTime: timespec,
        onChange: @escaping (_ location: String, FileStatus) throws -> Void
    ) {
        self.tree = tree
        self.input = input
        self.startTime = startTime
        self.onChange = onChange
        lookup = EntryLookup(input)
    }

    /// After an error, the next call continues with the following entry.
    func next() throws -> Entry? {
        if !isStarted {
            isStarted = true
            return try start()
        }
        while let parent = directories.last {
            startLookups()
            guard let item = parent.next() else {
                directories.removeLast()
                continue
            }
            if let entry = try visit(item, in: parent) { return entry }
        }
        return nil
    }

    private func startLookups() {
        guard let pool = lookup.pool else { return }
        var room = FileCalls.lookupWindow
        for open in directories.reversed() where room > 0 {
            open.queue.startLookups(within: &room, with: lookup, on: pool)
        }
    }

    func followsLinks(in parent: WalkedDirectory?) -> Bool {
        input.followsSymlinks || parent == nil && input.followsArguments
    }

    /// Repeats a call on an entry for as long as its directory lists it.
    ///
    /// - Parameter call: Throws ENOENT if it does not find the entry.
    /// - Returns: `nil` if the entry has vanished, which the omissions record.
    /// - Throws: `UnreadableEntry` if the input keeps going without the entry.
    func access<Value>(_ name: [UInt8], in parent: WalkedDirectory, _ call: () throws -> Value?)
        throws -> Value?
    {
        var attemptCount = 0
        while true {
            do {
                return try call()
            } catch let error as IOError where error.isGone {
                guard try isStillListed(name, in: parent) else { return nil }
                attemptCount += 1
                if attemptCount < Self.attemptLimit { continue }
                throw try tolerating(error, of: name, in: parent)
            } catch let error as IOError where error.code == EACCES {
                throw try tolerating(error, of: name, in: parent)
            } catch let link as BrokenLink {
                let error = SourceError("\(link.location): the symlink's target does not exist")
                throw try tolerating(error, of: name, in: parent)
            }
        }
    }

    private func tolerating(_ error: any Error, of name: [UInt8], in parent: WalkedDirectory) throws
        -> any Error
    {
        guard input.live?.keepsGoing == true else { return error }
        return UnreadableEntry(
            path: try ImportPath(components: parent.path + [name]),
            location: parent.directory.location(of: name), cause: error)
    }

    private func isStillListed(_ name: [UInt8], in parent: WalkedDirectory) throws -> Bool {
        let isListed = try parent.relist(missing: name)
        if !isListed { omissions.vanishedPaths.append(parent.directory.location(of: name)) }
        return isListed
    }

    /// The argument itself, which no rule leaves out.
    private func start() throws -> Entry {
        let (argument, follows) = (tree.argument, followsLinks(in: nil))
        guard
            let status = try Directory.current.loadStatus(
                argument.bytes, followingLinks: follows, isFresh: true)
        else { throw SourceError("\(argument): no such file or directory") }
        let finding = try lookup.describe(
            argument.bytes, in: .current, status, follows: follows, isEarly: false)
        guard let entry = try enter(argument.bytes, in: nil, finding) else {
            throw SourceError(
                "\(argument) is a socket, FIFO or device; to upload its contents, "
                    + "use: ingest-cli add - < \(argument)")
        }
        return entry
    }

    /// `nil` for an entry that is left out.
    private func visit(_ item: LookupQueue.Item, in parent: WalkedDirectory) throws -> Entry? {
        let name = item.name
        let location = { parent.directory.location(of: name) }
        var firstAttempt: LookupQueue.Item? = item
        return try access(name, in: parent) {
            let started = firstAttempt.take()
            let finding =
                try started?.call?.wait()
                ?? lookup.find(name, in: parent.directory, at: parent.path, isEarly: false)
            switch finding {
            case .missing: throw IOError("examine", location(), .system(ENOENT))
            case .ignored: break
            case .hidden: omissions.noteHidden(name, at: location())
            case .clientDirectory: omissions.clientPaths.append(location())
            case .special: omissions.specialPaths.append(location())
            case .file, .symlink, .directory:
                return try enter(name, in: parent, finding, queue: started?.children)
            }
            return nil
        }
    }

    /// `nil` unless the finding is a file, symlink or directory.
    ///
    /// - Parameter queue: Set if lookups in the finding's directory have started.
    private func enter(
        _ name: [UInt8], in parent: WalkedDirectory?, _ finding: EntryLookup.Finding,
        queue: LookupQueue? = nil
    ) throws -> Entry? {
        let path = try ImportPath(components: parent.map { $0.path + [name] } ?? [tree.name])
        var shown: String { RawPath(bytes: path.joined).description }
        switch finding {
        case .file(let status):
            try noteReplacement(by: status, in: parent)
            if input.preservesMode {
                omissions.warnings.note(fileMode: status.permissions, at: shown)
            }
            return Entry(path: path, kind: .file, status: status, parent: parent, name: name)
        case .symlink(let status, let target):
            try noteReplacement(by: status, in: parent)
            if !input.keepsOutwardLinks,
                EntryWarnings.leavesTree(target, depth: path.components.count - 1)
            {
                omissions.warnings.outwardLinks.add(shown)
            }
            return Entry(
                path: path, kind: .symlink(target: target), status: status, parent: parent,
                name: name)
        case .directory(let status, let early):
            let follows = followsLinks(in: parent)
            let listing =
                try early
                ?? lookup.list(name, in: parent?.directory ?? .current, follows: follows)
            if follows { try rejectCycle(listing.directory, status) }
            let entered = WalkedDirectory(
                listing, status: status, queue: queue ?? LookupQueue(listing, path: path.components)
            )
            if listing.directory.isOmittedSubvolume(listing.status) {
                omissions.warnings.omittedSubvolumes.add(shown)
            } else if isNew(listing.status) {
                try noteChange(of: entered, listing.status)
            }
            directories.append(entered)
            return Entry(path: path, kind: .directory, status: status, parent: parent, name: name)
        case .special, .ignored, .hidden, .clientDirectory, .missing: return nil
        }
    }

    private func isNew(_ status: FileStatus) -> Bool {
        // A file system without fractions of a second counts in steps of up to 2 s.
        let slack = status.changedNanoseconds == 0 ? 2 : 0
        return status.hasChanged(
            since: timespec(tv_sec: startTime.tv_sec - slack, tv_nsec: startTime.tv_nsec))
    }

    /// A new entry may have taken the name of one that was moved, as in a log rotation.
    private func noteReplacement(by status: FileStatus, in parent: WalkedDirectory?) throws {
        guard let parent, !parent.isReportedAsChanged, isNew(status) else { return }
        let current = try parent.directory.file.loadStatus()
        if isNew(current) { try noteChange(of: parent, current) }
    }

    private func noteChange(of directory: WalkedDirectory, _ status: FileStatus) throws {
        directory.isReportedAsChanged = true
        try onChange(directory.directory.file.path, status)
    }

    private func rejectCycle(_ directory: Directory, _ status: FileStatus) throws {
        for open in directories where open.status.isSameFile(as: status) {
            throw SourceError(
                "\(directory.file.path): symlink cycle back to \(open.directory.file.path)")
        }
    }
}

/// An entry cannot be read, and `--keep-going` lets the walk continue without it.
struct UnreadableEntry: Error, CustomStringConvertible {
    let path: ImportPath
    let location: String
    let cause: any Error

    var description: String { "\(cause)" }
}
