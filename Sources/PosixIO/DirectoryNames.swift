import Glibc

/// Reads the names in a directory one at a time, without `.` and `..`.
package final class DirectoryNames {
    private let stream: OpaquePointer
    private let path: String

    init(_ directory: FileDescriptor) throws(IOError) {
        // readdir moves the descriptor's position and closedir closes it, so it gets its own.
        let number = DiskSeam.call(.lookUp, directory.path) {
            openat(directory.number, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        }
        guard number >= 0 else { throw IOError.current("open directory", directory.path) }
        guard let stream = fdopendir(number) else {
            defer { close(number) }
            throw IOError.current("list", directory.path)
        }
        self.stream = stream
        path = directory.path
    }

    deinit { closedir(stream) }

    /// - Returns: `nil` at the end.
    package func next() throws(IOError) -> [UInt8]? {
        while true {
            var entry: UnsafeMutablePointer<dirent>?
            let result = DiskSeam.call(.lookUp, path) { () -> Int in
                errno = 0
                entry = readdir(stream)
                return entry == nil && errno != 0 ? -1 : 0
            }
            guard result == 0 else { throw IOError.current("list", path) }
            guard let entry else { return nil }
            let name = withUnsafeBytes(of: &entry.pointee.d_name) { Array($0.prefix { $0 != 0 }) }
            if name != Array(".".utf8), name != Array("..".utf8) { return name }
        }
    }
}
