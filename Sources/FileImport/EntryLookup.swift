import CFileSystems
import PosixIO

/// Finds out what a name in a directory is, and whether the walk includes it. Any thread may use it.
struct EntryLookup: Sendable {
    /// A directory that has been opened and listed.
    struct Listing: Sendable {
        let directory: Directory
        let names: [[UInt8]]
        /// From after the names were read.
        let status: FileStatus
        /// Held while the listing waits for the walk.
        var permit: DescriptorPermit?
    }

    enum Finding: Sendable {
        case file(FileStatus)
        case symlink(FileStatus, target: [UInt8])
        /// Without a listing if no descriptor was free to list it in advance.
        case directory(FileStatus, Listing?)
        /// A socket, FIFO or device.
        case special
        case ignored
        case hidden
        case clientDirectory
        case missing
    }

    private let input: AddInput
    private let clientDirectories: [FileStatus]
    private let latency: CallLatency
    /// A share that returns attributes with a listing has fast lookups, but slow listings.
    private let listingLatency: CallLatency

    init(_ input: AddInput) {
        self.input = input
        // A directory that cannot be examined is not written either.
        clientDirectories = input.clientDirectories.compactMap { try? FileSystem.loadStatus($0) }
        latency = CallLatency(input.callOverlap)
        listingLatency = CallLatency(input.callOverlap)
    }

    /// The threads for lookups and listings, if either is slow.
    var pool: WorkerPool? { latency.pool ?? listingLatency.pool }

    /// Reading the names is not timed, because a large local directory would look slow.
    func list(_ name: [UInt8], in parent: Directory, follows: Bool) throws -> Listing {
        let directory = try listingLatency.measure {
            try parent.openDirectory(name, followingLinks: follows)
        }
        let names = try directory.loadNames()
        let status = try listingLatency.measure { try directory.file.loadStatus() }
        return Listing(directory: directory, names: names, status: status)
    }

    /// - Parameters:
    ///   - path: The directory's names, beginning with the argument's own.
    ///   - isEarly: The walk has not reached the entry yet.
    func find(_ name: [UInt8], in directory: Directory, at path: [[UInt8]], isEarly: Bool) throws
        -> Finding
    {
        if let selection = input.selection, selection[path + [name]] == nil { return .ignored }
        let status: FileStatus?
        do {
            status = try loadStatus(name, in: directory)
        } catch {
            guard let exclusion = exclusion(of: name, at: path, isDirectory: false) else {
                throw error
            }
            return exclusion
        }
        guard input.selects(path + [name], status) else { return .ignored }
        guard let status else { return exclusion(ofUnknown: name, at: path) ?? .missing }
        let isDirectory = status.kind == .directory
        if let exclusion = exclusion(of: name, at: path, isDirectory: isDirectory) {
            return exclusion
        }
        if isDirectory, clientDirectories.contains(where: status.isSameFile) {
            return .clientDirectory
        }
        do {
            return try describe(
                name, in: directory, status, follows: input.followsSymlinks, isEarly: isEarly)
        } catch let error as IOError where error.isGone {
            return .missing
        }
    }

    func describe(
        _ name: [UInt8], in directory: Directory, _ status: FileStatus, follows: Bool,
        isEarly: Bool
    ) throws -> Finding {
        switch status.kind {
        case .file: return .file(status)
        case .symbolicLink: return .symlink(status, target: try directory.loadLinkTarget(name))
        case .other: return .special
        case .directory:
            // The other half of the descriptors is for files.
            guard isEarly, let permit = DescriptorPermit.take(below: FileCalls.descriptorLimit / 2)
            else { return .directory(status, nil) }
            var listing = try list(name, in: directory, follows: follows)
            listing.permit = permit
            return .directory(status, listing)
        }
    }

    /// The rule that leaves out an entry whose kind is not known, whichever kind it is.
    func exclusion(ofUnknown name: [UInt8], at path: [[UInt8]]) -> Finding? {
        exclusion(of: name, at: path, isDirectory: true).flatMap { _ in
            exclusion(of: name, at: path, isDirectory: false)
        }
    }

    private func exclusion(of name: [UInt8], at path: [[UInt8]], isDirectory: Bool) -> Finding? {
        if !input.rules.isEmpty,
            input.rules.ignores(Array(path.dropFirst()) + [name], isDirectory: isDirectory)
        {
            return .ignored
        }
        return !input.includesHidden && name.first == UInt8(ascii: ".") ? .hidden : nil
    }

    private func loadStatus(_ name: [UInt8], in directory: Directory) throws -> FileStatus? {
        let own = try latency.measure {
            try directory.loadStatus(name, isFresh: input.needsFreshStatus)
        }
        guard own?.kind == .symbolicLink, input.followsSymlinks else { return own }
        guard let target = try directory.loadStatus(name, followingLinks: true, isFresh: true)
        else {
            throw BrokenLink(location: directory.location(of: name))
        }
        return target
    }
}

/// A symlink that is to be followed has no target.
struct BrokenLink: Error {
    let location: String
}

extension Directory {
    /// Otherwise its times may come from another clock, and its inode numbers may change.
    package var isOnLocalFileSystem: Bool { cfs_is_local(file.number) != 0 }

    /// The path of an entry, for messages.
    func location(of name: [UInt8]) -> String { "\(file.path)/\(RawPath(bytes: name))" }
}

extension FileStatus {
    package func isSameFile(as other: FileStatus) -> Bool {
        device == other.device && inode == other.inode
    }

    /// It does not compare inode numbers, which some shares change at any time.
    ///
    /// - Parameter ignoringChangeTime: For a file that may have been renamed or linked.
    package func isUnchanged(since other: FileStatus, ignoringChangeTime: Bool = false) -> Bool {
        let changed = (changedSeconds, changedNanoseconds)
        return kind == other.kind && byteCount == other.byteCount
            && modifiedSeconds == other.modifiedSeconds
            && modifiedNanoseconds == other.modifiedNanoseconds
            && (ignoringChangeTime || changed == (other.changedSeconds, other.changedNanoseconds))
    }
}
