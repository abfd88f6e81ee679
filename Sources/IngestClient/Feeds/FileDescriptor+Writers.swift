import CFileSystems
import PosixIO

extension FileDescriptor {
    enum Writers { case absent, present, unknown }

    /// Whether a process has the file open or mapped for writing. The file must be open for reading.
    var writers: Writers {
        switch cfs_has_writers(number) {
        case 0: .absent
        case 1: .present
        default: .unknown
        }
    }
}
