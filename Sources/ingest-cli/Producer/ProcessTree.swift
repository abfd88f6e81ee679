import Glibc
import PosixIO

/// A snapshot of the running processes and their parents.
///
/// It reads the status of every process, because the kernel's lists of children are optional.
struct ProcessTree {
    private var childrenByParent: [pid_t: [pid_t]] = [:]

    init() throws(IOError) {
        for name in try Directory("/proc").loadNames() {
            guard let process = pid_t(String(decoding: name, as: UTF8.self)),
                let parent = Self.parent(of: process)
            else { continue }
            childrenByParent[parent, default: []].append(process)
        }
    }

    func children(of process: pid_t) -> [pid_t] { childrenByParent[process] ?? [] }

    /// The process, followed by its descendants.
    func family(of process: pid_t) -> [pid_t] {
        [process] + children(of: process).flatMap(family)
    }

    private static func parent(of process: pid_t) -> pid_t? {
        var status = [UInt8](repeating: 0, count: 256)
        // The process may have exited, or belong to a user whose processes are hidden.
        guard let file = try? FileDescriptor("/proc/\(process)/stat", for: .read),
            let byteCount = try? status.withUnsafeMutableBytes({ try file.readSome(into: $0) }),
            let nameEnd = status[..<byteCount].lastIndex(of: UInt8(ascii: ")"))
        else { return nil }
        // The line starts with `PID (NAME) STATE PARENT`, and the name can contain anything.
        let fields = status[nameEnd..<byteCount].split(separator: UInt8(ascii: " "))
        return fields.count > 2 ? pid_t(String(decoding: fields[2], as: UTF8.self)) : nil
    }
}
