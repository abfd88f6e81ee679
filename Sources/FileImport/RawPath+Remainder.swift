import PosixIO

extension RawPath {
    /// If this local path leads through a directory, the rest after it, with a leading slash.
    package func remainder(after directory: FileStatus) -> RawPath? {
        let names = bytes.split(separator: UInt8(ascii: "/")).filter { $0 != [UInt8(ascii: ".")] }
        let last = names.dropLast().first { name in
            // A path that cannot be examined leads nowhere.
            let status = try? Directory.current.loadStatus(
                Array(bytes[..<name.endIndex]), followingLinks: true)
            return status?.device == directory.device && status?.inode == directory.inode
        }
        return last.map { RawPath(bytes: bytes[$0.endIndex...]) }
    }
}

extension AddInput {
    /// For a pattern that matches nothing because it repeats the path of a source directory, as a
    /// shell completes it, that directory and the pattern that was probably meant.
    package func correction(of pattern: RawPath) -> (directory: RawPath, meant: RawPath)? {
        for tree in trees {
            guard let own = Self.directoryStatus(tree.argument.bytes),
                let meant = pattern.remainder(after: own)
            else { continue }
            let repeated = [UInt8(ascii: "/")] + pattern.bytes.dropLast(meant.bytes.count)
            let isAlsoInside = trees.contains {
                let inner = Self.directoryStatus($0.argument.bytes + repeated)
                return inner?.isSameFile(as: own) == false
            }
            if !isAlsoInside { return (tree.argument, meant) }
        }
        return nil
    }

    private static func directoryStatus(_ path: [UInt8]) -> FileStatus? {
        // The walk reports a source that cannot be examined.
        let status = try? Directory.current.loadStatus(path, followingLinks: true)
        return status?.kind == .directory ? status : nil
    }
}
