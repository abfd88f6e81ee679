import Logging
import PosixIO

extension PrivateAccess {
    /// Closes the data directory or a disk to other users. A disk that cannot be changed, such as a
    /// read-only one, must still serve its files, so a failure is only logged.
    package static func restrictStorage(at path: String, log: Logger) {
        do {
            try restrictDirectory(path)
        } catch {
            log.warning(
                "other users may be able to read this directory; run chmod 700 on it",
                metadata: ["error": "\(error)"])
        }
    }
}
