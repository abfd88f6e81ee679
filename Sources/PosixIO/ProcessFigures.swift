import CShims
import Glibc

/// What the system says of this process.
package enum ProcessFigures {
    /// Resident memory in bytes; 0 when the system does not tell.
    package static var residentByteCount: Int {
        // Figures for display: where /proc is missing there are none.
        guard let text = try? FileSystem.loadKernelText("/proc/self/statm") else { return 0 }
        let fields = text.split(separator: " ")
        return fields.count > 1 ? (Int(fields[1]) ?? 0) * Int(sysconf(Int32(_SC_PAGESIZE))) : 0
    }

    /// Memory in use, in bytes. What is resident beyond it, `malloc` keeps for later.
    package static var allocatedByteCount: Int { cshims_allocated_bytes() }

    /// Gives pages back that `malloc` keeps for later.
    package static func trim() { cshims_trim_malloc() }

    /// Open file descriptors; 0 when the system does not tell.
    package static var openFileCount: Int {
        (try? Directory("/proc/self/fd").loadNames().count) ?? 0
    }
}
