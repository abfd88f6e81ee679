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

extension AddInput.Tree {
    /// For a pattern that matches nothing because it repeats the path of this directory, as a shell
    /// completes it, the pattern that was probably meant.
    package func correction(of pattern: RawPath) -> RawPath? {
        let slash = UInt8(ascii: "/")
        // The walk reports a source that cannot be examined.
        guard let own = try? Directory.current.loadStatus(argument.bytes, followingLinks: true),
            own.kind == .directory, let meant = pattern.remainder(after: own)
        else { return nil }
        let repeated = argument.bytes + [slash] + pattern.bytes.dropLast(meant.bytes.count)
        let inner = try? Directory.current.loadStatus(repeated, followingLinks: true)
        let isAlsoInside = inner != nil && inner?.inode != own.inode
        return isAlsoInside ? nil : meant
    }
}
