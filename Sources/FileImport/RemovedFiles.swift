import Glibc
import PosixIO

extension IOError {
    /// Whether the entry was removed or renamed. Unlike a local disk, a share also reports that for
    /// a file or directory that is open.
    package var isGone: Bool { isNotFound || code == ESTALE }
}

extension FileDescriptor {
    /// Makes a call on this source file.
    ///
    /// - Throws: `FileChanged` if the file was removed from its share after it was opened.
    package func unlessGone<Value>(_ call: () throws -> Value) throws -> Value {
        do {
            return try call()
        } catch let error as IOError where error.isGone {
            throw FileChanged(path: path)
        }
    }
}
