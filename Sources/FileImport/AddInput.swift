import Glibc
import Importer
import PosixIO

/// What one upload is made of: trees, or one stream.
package struct AddInput: Sendable {
    package struct Tree: Sendable {
        package let argument: RawPath
        package let name: [UInt8]
    }

    package enum Source: Sendable {
        case trees([Tree])
        /// A single file; without a name unless one was given.
        case stream(StreamInput, name: [UInt8]?)
    }

    package var source: Source
    /// Set if the source is one file or stream whose members are the entries.
    package var archive: ArchiveOptions?
    /// Set once files are expected to change. Only `LocalImport` reads them accordingly.
    package var live: LiveFiles?
    /// If set, the walks take only these entries, and a file or symlink only with this status. Each
    /// path begins with the name of its tree.
    package var selection: [[[UInt8]]: FileStatus]?
    package var followsArguments = false
    package var followsSymlinks = false
    package var rules = IgnoreRules()
    /// Accepts a source that has no file, but symlinks to data outside itself.
    package var keepsOutwardLinks = false
    package var includesHidden = true
    package var preservesMode = false
    package var preservesMtime = false
    /// A single hard disk is fastest if a large file is read by one call at a time.
    package var readsLargeFilesSerially = false
    /// Only an estimate may use the attribute cache of a network file system.
    var needsFreshStatus = true
    var callOverlap = CallLatency.Overlap.whenSlow
    var clientDirectories = ClientDirectory.all

    package init(source: Source) { self.source = source }

    /// Empty for a stream.
    package var trees: [Tree] {
        if case .trees(let trees) = source { trees } else { [] }
    }

    /// Identifies the source across processes with different working directories.
    package func absolutePaths() throws -> [String] {
        try trees.map { tree in
            let path = tree.argument.encoded
            if path.first == "/" { return path }
            guard let current = getcwd(nil, 0) else { throw IOError.current("find", ".") }
            defer { free(current) }
            return String(cString: current) + "/" + path
        }
    }

    /// Use them in order. The last one finds the entries that have moved within or between the trees.
    package func walks() -> [TreeWalk] {
        let moves = MoveCheck(self)
        return trees.indices.map {
            TreeWalk(trees[$0], of: self, moves: moves, isLast: $0 == trees.count - 1)
        }
    }

    /// Whether `selection` admits an entry that has this status.
    func selects(_ path: @autoclosure () -> [[UInt8]], _ status: FileStatus?) -> Bool {
        guard let selection else { return true }
        guard let status, let selected = selection[path()] else { return false }
        return status.kind == .directory
            ? selected.kind == .directory : status.isUnchanged(since: selected)
    }

    /// Reads the modes and times that these CID options store.
    package mutating func readAttributes(for overrides: ImportOptions.Overrides) {
        preservesMode = overrides.preserveMode ?? false
        preservesMtime = overrides.preserveMtime ?? false
    }

    package var stream: StreamInput? {
        if case .stream(let stream, _) = source { stream } else { nil }
    }

    /// The path of the stream in the upload.
    package func streamPath() throws -> ImportPath? {
        guard case .stream(_, let name) = source else { return nil }
        return try ImportPath(components: name.map { [$0] } ?? [])
    }

    package func metadata(_ status: FileStatus) -> EntryMetadata {
        EntryMetadata(
            mode: preservesMode ? status.permissions : nil,
            mtime: preservesMtime
                ? UnixFSTime(
                    seconds: status.modifiedSeconds, nanoseconds: status.modifiedNanoseconds)
                : nil)
    }

    /// The last name of an argument, found on disk where the argument does not say it (`.`, `..`).
    package static func tree(_ argument: RawPath) throws -> Tree {
        let last = argument.bytes.split(separator: UInt8(ascii: "/")).last.map(Array.init) ?? []
        if !["", ".", ".."].contains(where: { $0.utf8.elementsEqual(last) }) {
            return Tree(argument: argument, name: last)
        }
        guard let resolved = realpath(argument.cString, nil) else {
            throw IOError.current("find", argument.description)
        }
        defer { free(resolved) }
        let bytes = RawPath(cString: resolved).bytes
        guard let name = bytes.split(separator: UInt8(ascii: "/")).last else {
            throw SourceError("cannot add the file system root; specify a directory below it")
        }
        return Tree(argument: argument, name: Array(name))
    }
}

extension FileDescriptor {
    /// Reads until `room` is full or the file ends.
    package func fill(_ room: UnsafeMutableRawBufferPointer, at offset: Int) throws -> Int {
        var done = 0
        while done < room.count {
            let count = try readSome(
                into: UnsafeMutableRawBufferPointer(rebasing: room[done...]), at: offset + done)
            if count == 0 { break }
            done += count
        }
        return done
    }
}
