/// The limits that Linux control groups, version 1 or 2, impose on this process.
///
/// A group is also bound by its ancestors, so each value is the lowest up to the root. A missing or
/// unreadable file means no limit, because the kernel omits the files of disabled controllers.
package struct ControlGroupLimits: Equatable, Sendable {
    package static let current = ControlGroupLimits(root: "")

    package let memoryByteCount: Int?
    /// The CPU quota, rounded up to whole processors.
    package let processorCount: Int?

    /// - Parameter root: The directory that contains `proc` and `sys`, without a trailing slash.
    init(root: String) {
        let hierarchy = Hierarchy(root: root)
        memoryByteCount = hierarchy.directories(of: "memory").flatMap(Self.memoryLimits).min()
        processorCount = hierarchy.directories(of: "cpu").compactMap(Self.processorLimit).min()
    }

    private static func memoryLimits(in directory: String) -> [Int] {
        // Without a limit, version 2 reports "max" and version 1 almost `Int64.max`.
        ["memory.max", "memory.high", "memory.limit_in_bytes"]
            .compactMap { numbers(in: directory + "/" + $0).first }
            .filter { $0 > 0 && $0 < 1 << 62 }
    }

    private static func processorLimit(in directory: String) -> Int? {
        // Without a limit, the quota is "max" in version 2 and -1 in version 1.
        let values = ["cpu.max", "cpu.cfs_quota_us", "cpu.cfs_period_us"]
            .flatMap { numbers(in: directory + "/" + $0) }
        guard values.count == 2, values.allSatisfy({ $0 > 0 }) else { return nil }
        return (values[0] - 1) / values[1] + 1
    }

    private static func numbers(in path: String) -> [Int] {
        lines(of: path).flatMap { $0.split(separator: " ") }.compactMap { Int($0) }
    }

    private static func lines(of path: String) -> [Substring] {
        (try? FileSystem.loadKernelText(path))?.split(separator: "\n") ?? []
    }

    /// Locates the groups of this process. See cgroups(7) and proc_pid_mountinfo(5).
    private struct Hierarchy {
        let root: String
        /// Hierarchy ID, controllers and group path. Version 2 lists no controllers.
        let memberships: [[Substring]]
        let mounts: [[Substring]]

        init(root: String) {
            self.root = root
            memberships = lines(of: root + "/proc/self/cgroup")
                .map { $0.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false) }
                .filter { $0.count == 3 }
            mounts = lines(of: root + "/proc/self/mountinfo")
                .map { $0.split(separator: " ").map(Self.unescaped) }
                .filter { $0.count >= 10 }
        }

        /// The kernel writes a space, tab, newline or backslash as `\` and three octal digits.
        private static func unescaped(_ field: Substring) -> Substring {
            let parts = field.utf8.split(
                separator: UInt8(ascii: "\\"), omittingEmptySubsequences: false)
            let rest = parts.dropFirst().flatMap { part -> [UInt8] in
                let code = UInt8(String(decoding: part.prefix(3), as: UTF8.self), radix: 8)
                return code.map { [$0] + part.dropFirst(3) } ?? [UInt8(ascii: "\\")] + part
            }
            return Substring(decoding: Array(parts[0]) + rest, as: UTF8.self)
        }

        /// The directories of this process's group and of its visible ancestors.
        func directories(of controller: Substring) -> [String] {
            mounts.flatMap { mount -> [String] in
                guard let group = group(of: controller, in: mount) else { return [] }
                let top = mount[3].split(separator: "/")
                let names = group.split(separator: "/")
                // A container may see only a subtree, mounted at its own group.
                let below = names.starts(with: top) ? names.dropFirst(top.count) : []
                return below.prefix { $0 != ".." }.reduce(into: [root + mount[4]]) { paths, name in
                    paths.append(paths[paths.count - 1] + "/" + name)
                }
            }
        }

        private func group(of controller: Substring, in mount: [Substring]) -> Substring? {
            func hasController(_ list: Substring) -> Bool {
                list.split(separator: ",").contains(controller)
            }
            switch mount[mount.count - 3] {
            case "cgroup2": return memberships.first { $0[1].isEmpty }?[2]
            case "cgroup" where hasController(mount[mount.count - 1]):
                return memberships.first { hasController($0[1]) }?[2]
            default: return nil
            }
        }
    }
}
