import Glibc

/// Reads the names in a directory one at a time, without `.` and `..`.
package final class DirectoryNames {
    private let stream: OpaquePointer
    private let path: String

    init(_ directory: FileDescriptor) throws(IOError) {
        // readdir moves the descriptor's position and closedir closes it, so it gets its own.
        let number = repeatingInterrupted {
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
            errno = 0
            guard let entry = readdir(stream) else { break }
            let name = withUnsafeBytes(of: &entry.pointee.d_name) { Array($0.prefix { $0 != 0 }) }
            if name != Array(".".utf8), name != Array("..".utf8) { return name }
        }
        guard errno == 0 else { throw IOError.current("list", path) }
        return nil
    }
}
