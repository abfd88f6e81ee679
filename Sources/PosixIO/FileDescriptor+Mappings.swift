import CShims
import Glibc
import Synchronization

/// A write through a shared memory mapping sets a file's times only if it makes a clean page dirty.
extension FileDescriptor {
    /// The kernel writes a dirty page back within 35 seconds by default.
    private static let writeBackSeconds: Int64 = 120
    /// By device, because a share answers the question over the network. Any thread may ask.
    private static let pageCacheKinds = Mutex<[UInt64: Int32]>([:])

    /// Makes the next write through any mapping set the file's times, by cleaning its pages.
    ///
    /// - Parameter status: That of this file.
    /// - Returns: `false` if such a write may still leave the times as they are.
    package func exposeMappedWrites(_ status: FileStatus) -> Bool {
        switch pageCacheKind(device: status.device) {
        case CSHIMS_PAGES_WRITTEN_BACK: return cshims_start_write_back(number) == 0
        case CSHIMS_PAGES_BELOW:
            // Only a full synchronization reaches the pages, and that is too slow for every file.
            guard Int64(time(nil)) - status.changedSeconds < Self.writeBackSeconds else {
                return true
            }
            return repeatingInterrupted { fdatasync(number) } == 0
        default: return false
        }
    }

    private func pageCacheKind(device: UInt64) -> Int32 {
        if let known = Self.pageCacheKinds.withLock({ $0[device] }) { return known }
        let kind = cshims_page_cache_kind(number)
        if kind >= 0 { Self.pageCacheKinds.withLock { $0[device] = kind } }
        return kind
    }
}
