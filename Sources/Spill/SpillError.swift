/// What can go wrong in a spilling container besides the scratch file's own errors.
package enum SpillError: Error, Equatable, CustomStringConvertible {
    /// A scratch file holds fewer bytes than were written to it.
    case readPastEnd(offset: UInt64, byteCount: Int, fileByteCount: UInt64)
    /// A record is larger than the sorter can merge within its memory.
    case recordTooLong(byteCount: Int, limit: Int)

    package var description: String {
        switch self {
        case .readPastEnd(let offset, let byteCount, let fileByteCount):
            "cannot read \(byteCount) bytes at offset \(offset) of a scratch file of "
                + "\(fileByteCount) bytes; the file was truncated, so retry the operation"
        case .recordTooLong(let byteCount, let limit):
            "record of \(byteCount) bytes exceeds the sort limit of \(limit) bytes; increase "
                + "the sorter's memory limit"
        }
    }
}
