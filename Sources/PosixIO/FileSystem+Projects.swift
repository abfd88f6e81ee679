import Glibc

extension FileSystem {
    /// `FS_IOC_FSGETXATTR` of linux/fs.h. It fills seven words, of which the fourth is `fsx_projid`.
    private static let getExtendedAttributes: UInt = 0x801C_581F

    /// The project of XFS or ext4 that a directory belongs to; `nil` for none.
    package static func loadProjectID(ofDirectory path: String) throws(IOError) -> UInt32? {
        let directory = try FileDescriptor(path, for: .read)
        var words = [UInt32](repeating: 0, count: 7)
        let result = ioctl(directory.number, getExtendedAttributes, &words)
        // A file system without projects rejects the request.
        return result == 0 && words[3] != 0 ? words[3] : nil
    }
}
